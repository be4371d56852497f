package query

import (
	"redoubt/fsm/geo"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/shape"
	"redoubt/fsm/search/text"
)

// Query is a parsed query.
type Query struct {
	Root *Node
	// Nearest is the KNN clause, or nil. It keeps the K hits of Root whose vectors are nearest.
	Nearest *Node
	K       int
	// Distances are the nodes whose distance the results have as a property.
	Distances []*Node
}

// Op says what a Node finds.
type Op uint8

const (
	// All finds each document.
	All Op = iota
	// And finds what all children find. With Slop or IsInOrder, their words must also be near each other.
	And
	// Or finds what any child finds. So without children it finds nothing.
	Or
	// Not finds what its child does not find.
	Not
	// Optional finds each document. Its child only raises the score.
	Optional
	// Term finds Text as a word or a tag.
	Term
	// Prefix finds the words or tags that begin with Text.
	Prefix
	// Wildcard finds the words or tags that match Text, see text.MatchesWildcard.
	Wildcard
	// Fuzzy finds the words within Edits of Text.
	Fuzzy
	// Range finds the numbers from Min to Max, both included.
	Range
	// Radius finds the places in Area.
	Radius
	// VectorRange finds the vectors whose distance from Text is at most Max.
	VectorRange
	// Missing finds the documents without a value in the field.
	Missing
	// Keys finds the documents with one of Keys.
	Keys
	// Shape finds the shapes that Shape asks for.
	Shape
)

// AnySlop lets the words of And have any distance.
const AnySlop = -1

// Node is a part of a query. The comment of its Op names the fields that matter.
type Node struct {
	Op       Op
	Children []*Node
	Fields   []*schema.Field // only words may have another number than one
	Weight   float64

	Text      []byte // in lower case, unless the field respects case
	Stem      []byte // of a word that also finds its other forms; otherwise nil
	Edits     int
	Slop      int // how many other words may stand between those of the children
	IsInOrder bool
	Min, Max  float64
	Area      geo.Area
	Keys      [][]byte
	Shape     *shape.Query

	// Of a node with a vector.
	DistanceName string
	EFRuntime    int     // 0: that of the field
	Epsilon      float64 // 0: that of the field
	options      []option

	isExact bool            // it is a phrase, whose slop and order nothing changes
	scope   []*schema.Field // the fields that the query names before it, or nil
	label   string          // see parser.labelled
}

// Options are those of the command that change the meaning of a query.
type Options struct {
	Dialect        int
	Params         map[string][]byte
	Language       text.Language
	IsVerbatim     bool            // words do not find their other forms
	KeepsStopWords bool            // they find nothing then
	InFields       []*schema.Field // for words without a field; nil: all
	Slop           int
	IsInOrder      bool
	SynonymsOf     func(word []byte) (groups, others []string) // takes lower case
}

// Restrict lets the query find only what some nodes find too.
func (q *Query) Restrict(filters []*Node) {
	q.Root = &Node{Op: And, Children: append([]*Node{q.Root}, filters...), Weight: 1, Slop: AnySlop}
}
