package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// Value is a reply, or an element of one. Type is the first byte of the encoded value. It determines
// which fields are set:
//
//	type               fields     type               fields
//	+ simple string    Str        , double           Float, and Str as it was sent
//	- error            Str        # boolean          Int: 0 or 1
//	! error (RESP3)    Str        ( big number       Str: its digits
//	$ bulk string      Str, Null  = verbatim string  Str, Format
//	: integer          Int        * array            Array, Null
//	_ null             Null       ~ set, > push      Array
//	% map              Array: key, value, key, ...
type Value struct {
	Type   byte
	Null   bool
	Str    string
	Format string // "txt", "mkd"
	Int    int64
	Float  float64
	Array  []Value

	Attributes []Value // key, value, ...; sent before the value
}

// ErrorReply is an error reply as a Go error. Its text begins with the code.
type ErrorReply string

func (e ErrorReply) Error() string { return string(e) }

// Code returns the first word, such as "WRONGTYPE".
func (e ErrorReply) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// IsTemporary reports whether a node has refused a command because it cannot serve any at the moment.
// Another attempt may succeed.
func (e ErrorReply) IsTemporary() bool {
	code := e.Code()
	return code == "CLUSTERDOWN" || code == "TRYAGAIN" || code == "LOADING" || code == codeNotExecuted
}

// NotExecuted reports whether the error guarantees that a valid command was not executed: it is temporary,
// or the disks or the memory are full.
func (e ErrorReply) NotExecuted() bool {
	return e.IsTemporary() || e.Code() == "MISCONF" || e.Code() == "OOM"
}

// Err returns an ErrorReply if v is an error, and nil otherwise. It does not look for errors inside
// an array, such as the reply of EXEC.
func (v Value) Err() error {
	if v.Type == '-' || v.Type == '!' {
		return ErrorReply(v.Str)
	}
	return nil
}

// String formats v on one line, for messages.
func (v Value) String() string {
	switch v.Type {
	case '+':
		return v.Str
	case '-', '!':
		return "(error) " + v.Str
	case ':':
		return strconv.FormatInt(v.Int, 10)
	case ',', '(':
		return v.Str
	case '#':
		return strconv.FormatBool(v.Int == 1)
	}
	if v.Null {
		return "(nil)"
	}
	if v.Type == '$' || v.Type == '=' {
		return strconv.Quote(v.Str)
	}
	elements := make([]string, len(v.Array))
	for i, e := range v.Array {
		elements[i] = e.String()
	}
	return "[" + strings.Join(elements, " ") + "]"
}

// Limits of one reply. A server that exceeds them is faulty or malicious.
const (
	maxReplyBytes  = 1 << 30
	maxReplyValues = 16 << 20
	maxReplyDepth  = 128
	maxReplyLine   = 1 << 20
)

// ReadValue reads one reply of either protocol. It allocates memory only as bytes arrive, and never
// for an announced length. After an error, r must not be used again.
func ReadValue(r *bufio.Reader) (Value, error) {
	d := decoder{r: r, bytes: maxReplyBytes, values: maxReplyValues}
	v, err := d.value(maxReplyDepth)
	if err == io.EOF && d.values < maxReplyValues {
		err = io.ErrUnexpectedEOF
	}
	return v, err
}

var errReplyTooBig = errors.New("reply exceeds the client's limits")

type decoder struct {
	r      *bufio.Reader
	bytes  int // how many more may be read
	values int
}

func (d *decoder) value(depth int) (Value, error) {
	if depth == 0 {
		return Value{}, errReplyTooBig
	}
	var attributes []Value
	for {
		line, err := d.line()
		if err != nil {
			return Value{}, err
		}
		d.values--
		if d.values < 0 {
			return Value{}, errReplyTooBig
		}
		if len(line) == 0 {
			return Value{}, fmt.Errorf("malformed reply: empty line")
		}
		kind, rest := line[0], line[1:]
		if kind == '|' {
			pairs, err := d.elements(rest, 2, depth)
			if err != nil {
				return Value{}, err
			}
			attributes = append(attributes, pairs...)
			continue
		}
		v, err := d.typed(kind, rest, depth)
		v.Attributes = attributes
		return v, err
	}
}

// typed reads a value of type kind. rest is the rest of its first line.
func (d *decoder) typed(kind byte, rest string, depth int) (v Value, err error) {
	v.Type = kind
	switch kind {
	case '+', '-':
		v.Str = rest
	case ':':
		v.Int, err = strconv.ParseInt(rest, 10, 64)
	case '_':
		v.Null = true
	case '#':
		if rest != "t" && rest != "f" {
			return v, fmt.Errorf("malformed reply: boolean %q", rest)
		}
		if rest == "t" {
			v.Int = 1
		}
	case ',':
		v.Str = rest
		v.Float, err = strconv.ParseFloat(rest, 64)
	case '(':
		v.Str = rest
		if strings.Trim(strings.TrimPrefix(rest, "-"), "0123456789") != "" || rest == "" || rest == "-" {
			return v, fmt.Errorf("malformed reply: big number %q", rest)
		}
	case '$', '!', '=':
		err = d.bulk(&v, rest)
	case '*':
		v.Null = rest == "-1"
		if !v.Null {
			v.Array, err = d.elements(rest, 1, depth)
		}
	case '~', '>':
		v.Array, err = d.elements(rest, 1, depth)
	case '%':
		v.Array, err = d.elements(rest, 2, depth)
	default:
		return v, fmt.Errorf("malformed reply: type %q", kind)
	}
	return v, err
}

// bulk reads the content of a bulk string, a RESP3 error or a verbatim string.
func (d *decoder) bulk(v *Value, rest string) error {
	v.Null = rest == "-1" && v.Type == '$'
	if v.Null {
		return nil
	}
	length, err := replyLength(rest)
	if err != nil {
		return err
	}
	text, err := d.text(length)
	if err != nil {
		return err
	}
	if v.Type == '=' {
		if len(text) < 4 || text[3] != ':' {
			return fmt.Errorf("malformed reply: verbatim string without its format")
		}
		v.Format, text = text[:3], text[4:]
	}
	v.Str = text
	return nil
}

// elements reads the elements of an array, set, push or map. rest is their number, and per is 2 for
// pairs.
func (d *decoder) elements(rest string, per, depth int) ([]Value, error) {
	n, err := replyLength(rest)
	if err != nil {
		return nil, err
	}
	if n > d.values/per {
		return nil, errReplyTooBig
	}
	values := make([]Value, 0, min(n*per, 64))
	for range n * per {
		v, err := d.value(depth - 1)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}

// line reads a line and returns it without CRLF.
func (d *decoder) line() (string, error) {
	var long []byte
	for {
		piece, err := d.r.ReadSlice('\n')
		d.bytes -= len(piece)
		if d.bytes < 0 || len(long)+len(piece) > maxReplyLine {
			return "", errReplyTooBig
		}
		if err == bufio.ErrBufferFull {
			long = append(long, piece...)
			continue
		}
		if err != nil {
			if err == io.EOF && len(long)+len(piece) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return "", err
		}
		if long != nil {
			piece = append(long, piece...)
		}
		if len(piece) < 2 || piece[len(piece)-2] != '\r' {
			return "", fmt.Errorf("malformed reply: a line without CRLF")
		}
		return string(piece[:len(piece)-2]), nil
	}
}

// text reads n bytes and CRLF. Its buffer doubles as bytes arrive.
func (d *decoder) text(n int) (string, error) {
	d.bytes -= n + len("\r\n")
	if d.bytes < 0 {
		return "", errReplyTooBig
	}
	total := n + len("\r\n")
	b := make([]byte, 0, min(total, 64<<10))
	for len(b) < total {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(total, 2*cap(b))), b...)
		}
		m, err := io.ReadFull(d.r, b[len(b):cap(b)])
		b = b[:len(b)+m]
		if err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return "", err
		}
	}
	if string(b[n:]) != "\r\n" {
		return "", fmt.Errorf("malformed reply: a bulk string without CRLF")
	}
	return string(b[:n]), nil
}

func replyLength(s string) (int, error) {
	n, ok := ParseInt([]byte(s))
	if !ok || n < 0 || n > math.MaxInt32 {
		return 0, fmt.Errorf("malformed reply: length %q", s)
	}
	return int(n), nil
}
