package resp

import (
	"fmt"
	"reflect"
)

// Types for AppendAny.
type (
	// Map has names and values in turn.
	Map []any
	// Set is an array without an order.
	Set []string
	// Simple is a simple string, such as OK.
	Simple string
	// Text is a verbatim string for people.
	Text string
	// TextParts is a long Text that is not yet joined.
	TextParts [][]byte
)

// AppendAny appends a nested reply. Strings and byte slices become bulk strings, other slices arrays,
// and nil a null. It allocates, so it is for commands that are rare.
func AppendAny(dst []byte, proto int, v any) []byte {
	switch v := v.(type) {
	case nil:
		return AppendNull(dst, proto)
	case []byte:
		return AppendBulk(dst, v)
	case float64:
		return AppendDouble(dst, v, proto)
	case Simple:
		return AppendSimple(dst, string(v))
	case Text:
		return AppendVerbatim(dst, "txt", string(v), proto)
	case TextParts:
		return v.appendTo(dst, proto)
	case ErrorReply:
		return AppendError(dst, string(v))
	case Map:
		return appendEach(AppendMap(dst, len(v)/2, proto), proto, reflect.ValueOf(v))
	case Set:
		return appendEach(AppendSet(dst, len(v), proto), proto, reflect.ValueOf(v))
	}
	switch r := reflect.ValueOf(v); {
	case r.Kind() == reflect.String:
		return AppendBulkString(dst, r.String())
	case r.CanInt():
		return AppendInt(dst, r.Int())
	case r.CanUint():
		return AppendInt(dst, int64(r.Uint()))
	case r.Kind() == reflect.Slice:
		return appendEach(AppendArray(dst, r.Len()), proto, r)
	}
	panic(fmt.Sprintf("resp: no reply for the type %T", v))
}

func (t TextParts) appendTo(dst []byte, proto int) []byte {
	kind, format := byte('='), "txt:"
	if proto == 2 {
		kind, format = '$', ""
	}
	length := len(format)
	for _, part := range t {
		length += len(part)
	}
	dst = append(appendHead(dst, kind, length), format...)
	for _, part := range t {
		dst = append(dst, part...)
	}
	return append(dst, '\r', '\n')
}

func appendEach(dst []byte, proto int, list reflect.Value) []byte {
	for i := range list.Len() {
		dst = AppendAny(dst, proto, list.Index(i).Interface())
	}
	return dst
}

// MaxAnyBytes returns at least the length of what AppendAny appends.
func MaxAnyBytes(v any) int { return maxBytesOf(reflect.ValueOf(v)) }

func maxBytesOf(r reflect.Value) int {
	const frameBytes, numberBytes = 20, 40
	switch {
	case r.Kind() == reflect.Interface:
		return maxBytesOf(r.Elem())
	case r.Kind() == reflect.String, r.Kind() == reflect.Slice && r.Type() == reflect.TypeFor[[]byte]():
		return frameBytes + r.Len()
	case r.Kind() != reflect.Slice:
		return numberBytes
	}
	bytes := frameBytes
	for i := range r.Len() {
		bytes += maxBytesOf(r.Index(i))
	}
	return bytes
}
