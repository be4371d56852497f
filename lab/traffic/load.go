package traffic

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// Load is one kind of request, and the data that it needs.
type Load struct {
	Name string
	// Fill stores the data. A text with "||" has items after it, which are repeated for each of Keys. Another text
	// with {i} is repeated as a whole. Any other runs once.
	Fill       []string
	Request    string
	Keys       int
	ValueBytes int
	Requests   int // that are measured
	Pipeline   int // requests that a client sends together
}

// Command is a name and its arguments.
type Command = [][]byte

// fillItems is the number of items in one command of Fill.
const fillItems = 50

// FillCommands returns the commands of Fill.
func (l *Load) FillCommands(random *rand.Rand) (all []Command) {
	for _, text := range l.Fill {
		head, item, hasItems := strings.Cut(text, "||")
		times := 1
		if hasItems || strings.Contains(text, "{i}") {
			times = l.Keys
		}
		for i := range times {
			if !hasItems || i%fillItems == 0 {
				all = append(all, l.words(head, i, random))
			}
			if hasItems {
				all[len(all)-1] = append(all[len(all)-1], l.words(item, i, random)...)
			}
		}
	}
	return all
}

// Pipelines returns count requests, numbered from first on. Each pipeline has the commands of up to Pipeline of them.
func (l *Load) Pipelines(first, count int, random *rand.Rand) (pipelines [][]Command) {
	for i := range count {
		if i%l.Pipeline == 0 {
			pipelines = append(pipelines, nil)
		}
		last := &pipelines[len(pipelines)-1]
		for text := range strings.SplitSeq(l.Request, "&&") {
			*last = append(*last, l.words(text, first+i, random))
		}
	}
	return pipelines
}

var placeholder = regexp.MustCompile(`\{(i|r|n|n2|half|id|v|\d+)\}`)

func (l *Load) words(text string, i int, random *rand.Rand) (words Command) {
	for word := range strings.SplitSeq(text, "|") {
		if strings.Contains(word, "{") {
			word = placeholder.ReplaceAllStringFunc(word, func(name string) string { return l.expand(name, i, random) })
		}
		words = append(words, []byte(word))
	}
	return words
}

func (l *Load) expand(name string, i int, random *rand.Rand) string {
	switch name {
	case "{i}":
		return fmt.Sprintf("%07d", i)
	case "{r}":
		return fmt.Sprintf("%07d", random.IntN(l.Keys))
	case "{n}":
		return strconv.Itoa(1 + random.IntN(l.Keys))
	case "{n2}":
		return fmt.Sprintf("%02d", random.IntN(100))
	case "{half}":
		return strconv.Itoa(i / fillItems % 2)
	case "{id}":
		return fmt.Sprintf("1700000%06d-0", i)
	}
	bytes := l.ValueBytes
	if name != "{v}" {
		bytes, _ = strconv.Atoi(strings.Trim(name, "{}")) // the pattern leaves only digits
	}
	return strings.Repeat(string(rune('a'+i%26)), bytes)
}
