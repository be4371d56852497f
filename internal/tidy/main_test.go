package tidy

import (
	"log"
	"os"
	"testing"
)

// All paths in these tests begin at the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
