// Package query parses the query language of FT.SEARCH and FT.AGGREGATE. It knows the fields of an index, but not its
// content.
//
//	word  "a phrase"  pre*  *suf  *in*  %fuzzy%  w'wi?d*'      words, in all TEXT fields or after @field:
//	@tag:{a | b* | "c-d" | *"@e.f"}  @number:[1 (5]  @number>=1  ismissing(@field)
//	@place:[lon lat 5 km]  @shape:[WITHIN $wkt]  @vector:[VECTOR_RANGE 0.2 $v]
//	a b   a | b   -a   ~a   (a)   (a b)=>{$slop: 1; $inorder: true; $weight: 2}
//	filter=>[KNN 10 @vector $v AS distance]
//
// From dialect 2 on, single quotes are like double ones, and $name is a parameter. Its value has escapes like the text
// of the query. The dialects also differ in what binds more tightly:
//
//	              dialect 1       dialects 2 and 3
//	(a) b | c     (a) (b | c)     ((a) b) | c
//	-a b          -(a b)          (-a) b
//	@f:a b        @f:(a b)        (@f:a) b
//	-a b*         -(a b*)         -(a b*)        also with a number, a parameter, a wildcard or a fuzzy word
//	@f:a b*       (@f:a) b*       @f:(a b*)      the same
//
// Invariant: a form means what it means in Redis, or is refused. No sign is taken for data without an escape or quotes.
//
//	scan.go       tokens
//	parse.go      operators
//	words.go      words and phrases, cut by the rule of the index
//	field.go      tags, numbers, places and shapes
//	vector.go     KNN and VECTOR_RANGE
//	attribute.go  =>{…}
//	explain.go    FT.EXPLAIN
package query
