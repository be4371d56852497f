package resp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// recorded is a connection that has received fixed bytes.
type recorded struct {
	net.Conn
	r io.Reader
}

func (c recorded) Read(b []byte) (int, error)      { return c.r.Read(b) }
func (c recorded) SetReadDeadline(time.Time) error { return nil }

const endMark = "0123456789abcdefghijklmnopqrstuvwxyzABCD"

func bothForms(file string) []string {
	return []string{"\n\n$EOF:" + endMark + "\r\n" + file + endMark, fmt.Sprintf("\n$%d\r\n%s", len(file), file)}
}

func receiveFile(r io.Reader) (file, rest string, err error) {
	c := NewClient(recorded{r: r}, 0)
	f, err := c.ReceiveFile()
	if err != nil {
		return "", "", err
	}
	b, err := io.ReadAll(f)
	after, restErr := io.ReadAll(c.Raw())
	return string(b), string(after), errors.Join(err, restErr)
}

func TestReceiveFile(t *testing.T) {
	for _, want := range []string{"", "x", "0123456789", strings.Repeat("REDIS 01234", 20_000)} {
		for _, sent := range bothForms(want) {
			sent += "*1 the stream"
			for _, r := range []io.Reader{strings.NewReader(sent), iotest.OneByteReader(strings.NewReader(sent))} {
				if file, rest, err := receiveFile(r); file != want || rest != "*1 the stream" || err != nil {
					t.Errorf("%.20q: got %d bytes, then %q, %v", sent, len(file), rest, err)
				}
			}
		}
	}
}

// A connection with TLS ends like this within a record. Readers take that error for a damaged file, or for its end.
func TestFileNeverEndsWithUnexpectedEOF(t *testing.T) {
	for _, sent := range bothForms("REDIS0009 and its data") {
		for cut := strings.Index(sent, "REDIS"); cut < len(sent); cut++ {
			_, _, err := receiveFile(io.MultiReader(strings.NewReader(sent[:cut]), iotest.ErrReader(io.ErrUnexpectedEOF)))
			if !errors.Is(err, errFileCut) {
				t.Errorf("%q gives %v", sent[:cut], err)
			}
		}
	}
}

func TestFileThatIsCutIsAnError(t *testing.T) {
	for _, sent := range bothForms("REDIS0009 and its data") {
		for cut := range len(sent) {
			if file, _, err := receiveFile(strings.NewReader(sent[:cut])); err == nil {
				t.Errorf("%q gives the file %q", sent[:cut], file)
			}
		}
	}
}
