package server

import (
	"io"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// A backup that sends signs of life outlasts any number of silent ones, whether the node still writes or the rest of the
// file is in the kernel.
func TestBackupThatPauses(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const timeout = 500 * time.Millisecond
	edit := func(v *config.Settings) { v.WriteTimeout = timeout }
	for name, valueBytes := range map[string]int{"within the file": 7 << 20, "at its end": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
				connect().exchange(t, []byte(encoded("SET k", strings.Repeat("x", valueBytes))), 1)
				begin := func() (*resp.Client, io.Reader) {
					c := resp.NewClient(connect().Conn, await.Patience)
					c.Send("REDOUBT", "BACKUP", "FILES", "ALIVE")
					if err := c.Flush(); err != nil {
						t.Fatal(err)
					}
					if line, err := c.ReceiveLine(); err != nil || !strings.HasPrefix(line, "+STATE") {
						t.Fatalf("the reply begins with %q: %v", line, err)
					}
					file, err := c.ReceiveFile()
					if err != nil {
						t.Fatal(err)
					}
					return c, file
				}
				alive, file := begin()
				alive.KeepAlive(timeout / 50)
				for range 2 {
					begin()
					awaitStats(t, in, "the silent backup is closed", func(st stats.Clients) bool { return st.Connected == 2 })
				}
				if n, err := io.Copy(io.Discard, file); err != nil || n < int64(valueBytes) {
					t.Errorf("%d bytes arrived: %v", n, err)
				}
				alive.Close()
				awaitStats(t, in, "the backup has left", func(st stats.Clients) bool { return st.Connected == 1 })
			})
		})
	}
}
