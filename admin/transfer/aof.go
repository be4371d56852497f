package transfer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// An append-only file (AOF) has the commands that changed the data of a Redis, as a client sends them. An
// RDB file may come before them, the preamble. A line that begins with # is an annotation.

// errTorn: the file ends inside a command or a transaction. A crash leaves such an end.
var errTorn = errors.New("the file ends inside a command or a transaction")

// argumentOverheadBytes is the memory that an argument takes beyond its bytes.
const argumentOverheadBytes = 32

// trustedArguments is how many arguments get their place before they are read.
const trustedArguments = 64

// aofReader reads the commands of an AOF.
type aofReader struct {
	in       *bufio.Reader
	size     int64 // of the file
	offset   int64 // of the next byte
	complete int64 // the offset after the last complete command or transaction
	db       int

	spareBytes int64 // the memory that the current command may still take
}

// newAOFReader begins at an offset, which is the end of the preamble.
func newAOFReader(file *io.SectionReader, offset int64) *aofReader {
	in := bufio.NewReaderSize(io.NewSectionReader(file, offset, file.Size()-offset), 64<<10)
	return &aofReader{in: in, size: file.Size(), offset: offset, complete: offset}
}

// next returns one command, or those of a transaction. At the end the error is io.EOF or errTorn.
// They may take spareBytes of memory.
func (r *aofReader) next(spareBytes int64) (commands []dbCommand, err error) {
	for isInside := false; ; {
		r.spareBytes = spareBytes
		args, err := r.command()
		if err == io.EOF && isInside {
			err = errTorn
		}
		if err != nil {
			return nil, err
		}
		switch name := strings.ToUpper(args[0]); name {
		case "MULTI", "EXEC":
			isInside = name == "MULTI"
		case "SELECT":
			if r.db, err = strconv.Atoi(args[len(args)-1]); err != nil || r.db < 0 {
				return nil, r.damage("SELECT has no number")
			}
		default:
			commands = appendOfReplica(commands, r.db, args)
			spareBytes -= (spareBytes - r.spareBytes) / commandCopies // it waits without its copies
		}
		if !isInside {
			r.complete = r.offset
			return commands, nil
		}
	}
}

func (r *aofReader) command() (args []string, err error) {
	if err := r.skipAnnotations(); err != nil {
		return nil, err
	}
	count, err := r.header('*')
	if err == nil && count == 0 {
		err = r.damage("a command is empty")
	}
	args = make([]string, 0, min(count, trustedArguments))
	for ; count > 0 && err == nil; count-- {
		var arg string
		arg, err = r.argument()
		args = append(args, arg)
	}
	return args, err
}

// skipAnnotations returns io.EOF if no command follows.
func (r *aofReader) skipAnnotations() error {
	for {
		first, err := r.in.Peek(1)
		if err != nil || first[0] != '#' {
			return err
		}
		if _, err := r.line(); err == errTorn {
			return io.EOF
		} else if err != nil {
			return err
		}
	}
}

// line returns the next line, which is valid until the next read.
func (r *aofReader) line() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	r.offset += int64(len(line))
	switch err {
	case io.EOF:
		return line, errTorn
	case bufio.ErrBufferFull:
		return nil, r.damage("a line has no end")
	}
	return line, err
}

// header reads a line with a kind and a number. As in Redis, only the beginning of such a line is a torn end.
// Zeros are damage.
func (r *aofReader) header(kind byte) (int64, error) {
	line, err := r.line()
	if len(line) > 0 && line[0] != kind {
		return 0, r.damage("%.20q does not begin with %c", line, kind)
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(string(bytes.TrimSuffix(line[1:], []byte("\r\n"))), 10, 63)
	if err != nil {
		return 0, r.damage("%.20q is no length", line)
	}
	return int64(n), nil
}

func (r *aofReader) argument() (string, error) {
	n, err := r.header('$')
	if err != nil {
		return "", err
	}
	if n > r.size-r.offset-2 { // so a wrong length takes no more memory than the file has bytes
		return "", errTorn
	}
	r.spareBytes -= (n + argumentOverheadBytes) * commandCopies
	if r.spareBytes < 0 {
		return "", refuse("the command or transaction after byte %d is too long for the memory: "+
			"give the node more, or let Redis rewrite the file with BGREWRITEAOF", r.complete)
	}
	text, err := r.take(int(n) + 2)
	if err != nil {
		return "", r.damage("%v", err) // the file has become shorter, or the disk has failed
	}
	r.offset += n + 2
	if string(text[n:]) != "\r\n" {
		return "", r.damage("an argument is longer than its length")
	}
	return string(text[:n]), nil
}

// take returns the next bytes, which are valid until the next read.
func (r *aofReader) take(n int) ([]byte, error) {
	if n > r.in.Size() {
		text := make([]byte, n)
		_, err := io.ReadFull(r.in, text)
		return text, err
	}
	text, err := r.in.Peek(n)
	_, _ = r.in.Discard(len(text)) // they are in the buffer
	return text, err
}

func (r *aofReader) damage(format string, args ...any) error {
	return fmt.Errorf("the file is damaged after byte %d: %s. "+
		"redis-check-aof can repair a copy of it: it comes with Redis, for example in the image redis",
		r.complete, fmt.Sprintf(format, args...))
}

// beginsWithCommand reports whether a file is an AOF without a preamble.
func beginsWithCommand(file io.ReaderAt) bool {
	var first [1]byte
	_, _ = file.ReadAt(first[:], 0) // the next read reports an error
	return first[0] == '*' || first[0] == '#'
}
