package rdb

import "strings"

// shapes describe the parts of a value, so that its end can be found without decoding it:
//
//	t      a string
//	n      a number
//	8      8 bytes
//	s      a score as a decimal string
//	m      the parts of a module's value
//	[...]  a number n, and then n times the parts in the brackets
var shapes = [256]string{
	formString: "t", formModule: "nm",
	formList: "[t]", formListZiplist: "t", formQuicklist: "[t]", formQuicklist2: "[nt]",
	formSet: "[t]", formSetIntset: "t", formSetListpack: "t",
	formSortedSet: "[ts]", formSortedSet2: "[t8]", formZsetZiplist: "t", formZsetListpack: "t",
	formHash: "[tt]", formHashZipmap: "t", formHashZiplist: "t", formHashListpack: "t",
	formHashExpiring: "8[ntt]", formHashTriples: "8t", formHashValkey: "[tt8]",
	formStream:  "[tt]nnn" + "[tnn" + "[888n]" + "[t8[88]]]",
	formStream2: "[tt]nnnnnnnn" + "[tnnn" + "[888n]" + "[t8[88]]]",
	formStream3: "[tt]nnnnnnnn" + "[tnnn" + "[888n]" + "[t88[88]]]",
	formStream4: "[tt]nnnnnnnn" + "[tnnn" + "[888n]" + "[t88[88]]]" + repetitionsShape,
	formStream5: "[tt]nnnnnnnn" + "[tnnn" + "[888n]" + "[t88[88]][88]]" + repetitionsShape,
}

// repetitionsShape is what a stream stores for XADD IDMP.
const repetitionsShape = "nn[t[tnn]]nn"

// skipShape skips a value of the given shape.
func (r *reader) skipShape(shape string) {
	for i := 0; i < len(shape) && r.canContinue(); i++ {
		switch shape[i] {
		case 't':
			r.skipText()
		case 'n':
			r.number()
		case '8':
			r.take(8)
		case 's':
			r.scoreText()
		case 'm':
			r.skipModule()
		case '[':
			inner := shape[i+1 : i+1+closing(shape[i+1:])]
			for n := r.number(); n > 0 && r.canContinue(); n-- {
				r.skipShape(inner)
			}
			i += len(inner) + 1
		}
	}
}

// closing returns the index of the bracket that closes the one before shape.
func closing(shape string) int {
	for i, depth := 0, 1; ; i++ {
		depth += strings.Count(shape[i:i+1], "[") - strings.Count(shape[i:i+1], "]")
		if depth == 0 {
			return i
		}
	}
}

func (r *reader) skipText() {
	n, isEncoded := r.length()
	switch {
	case !isEncoded:
		r.skip(n)
	case n <= textInt32:
		r.take(1 << n)
	case n == textLZF:
		packed, length := r.number(), r.number()
		if r.window != nil {
			r.window.unpackedBytes += min(length, maxUnpackedBytes+1)
		}
		r.skip(packed)
	default:
		r.fail("a string has the unknown encoding %d", n)
	}
}
