package rdb

import (
	"bytes"
	"strings"
)

// Redis modules have their own types of values. Since Redis 4, each part of such a value begins with its
// type, so a reader without the module can skip it.
const (
	partEnd      = 0
	partSigned   = 1
	partUnsigned = 2
	partFloat    = 3
	partDouble   = 4
	partText     = 5
)

// The names of the data in which Redis stores the definitions of search indexes, and the dictionaries of FT.DICTADD.
const (
	IndexesType      = "ft_index0"
	DictionariesType = "scdtype00"
)

// ModuleData describes data that a module has stored outside of keys, such as the definitions of search indexes.
type ModuleData struct {
	Type string // the name that the module gives to such data
	// FirstText is the beginning of the first string in the data. For search indexes it is the name of one.
	FirstText string
	// Payload has the data in the format of DUMP, if Type is IndexesType or DictionariesType.
	Payload []byte
}

// moduleData reads such data. Modules that nobody uses store only zeros there, such as "0 indexes". Those do not count.
func (r *reader) moduleData() (data ModuleData, hasData bool) {
	id := r.number()
	data.Type = moduleName(id)
	r.skipShape("nn") // operation code, and when the module reads the data
	if data.Type == IndexesType || data.Type == DictionariesType {
		data.Payload = r.modulePayload(id)
		r = &reader{b: data.Payload[1:]}
		r.number() // the id
	}
	data.FirstText, hasData = r.firstText()
	return data, hasData
}

// firstText skips all parts, and returns the beginning of the first string. hasData is false if all parts are the
// integer 0.
func (r *reader) firstText() (first string, hasData bool) {
	const maxNameBytes = 100
	for hasText := false; r.canContinue(); {
		switch part := r.number(); {
		case part == partEnd:
			return first, hasData
		case part == partText && !hasText:
			text := bytes.TrimSuffix(r.text(), []byte{0})
			first, hasText, hasData = string(text[:min(len(text), maxNameBytes)]), true, true
		case part == partSigned || part == partUnsigned:
			hasData = r.number() != 0 || hasData
		default:
			r.skipPart(part)
			hasData = true
		}
	}
	return "", false
}

func (r *reader) skipModule() {
	for r.canContinue() {
		part := r.number()
		if part == partEnd {
			return
		}
		r.skipPart(part)
	}
}

func (r *reader) skipPart(part uint64) {
	switch part {
	case partSigned, partUnsigned:
		r.number()
	case partFloat:
		r.take(4)
	case partDouble:
		r.take(8)
	case partText:
		r.skipText()
	default:
		r.fail("a module's value has a part of unknown type %d", part)
	}
}

// The ID of a type has its name as nine letters of six bits, and then the version of its form.
const (
	moduleLetters     = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	moduleNameLetters = 9
	moduleVersionBits = 10
)

func moduleName(id uint64) string {
	name := make([]byte, moduleNameLetters)
	for i := range name {
		name[i] = moduleLetters[id>>(64-6*(i+1))&63]
	}
	return string(name)
}

func moduleID(name string, version int) (id uint64) {
	for i := range moduleNameLetters {
		id = id<<6 | uint64(strings.IndexByte(moduleLetters, name[i]))
	}
	return id<<moduleVersionBits | uint64(version)
}
