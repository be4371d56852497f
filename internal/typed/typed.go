package typed

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	textunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader obeys and removes the byte order mark of r.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, textunicode.BOMOverride(transform.Nop))
}

// ReadFile is os.ReadFile through NewReader.
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(NewReader(file))
}

// Lines returns the lines of text without their ends, which are LF, CR LF or CR.
func Lines(text string) []string {
	if text == "" {
		return nil
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}

// Hidden describes the first character of a line that its author cannot see, or takes for a space. It returns "" if
// there is none. The description shows nothing else of the line, which may have a password.
func Hidden(line string) string {
	for _, r := range line {
		switch {
		case r == 0:
			return "a zero byte, as in UTF-16 without a byte order mark"
		case r == ' ', r == '\t', unicode.Is(unicode.Join_Control, r): // joiners are a part of words in some scripts
		case unicode.Is(unicode.Z, r):
			return fmt.Sprintf("the no-break or special space %U", r)
		case unicode.In(r, unicode.Cc, unicode.Cf):
			return fmt.Sprintf("the invisible character %U", r)
		}
	}
	return ""
}
