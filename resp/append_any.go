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

func appendEach(dst []byte, proto int, list reflect.Value) []byte {
	for i := range list.Len() {
		dst = AppendAny(dst, proto, list.Index(i).Interface())
	}
	return dst
}
