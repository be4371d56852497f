// Package query parses the query language of FT.SEARCH and FT.AGGREGATE. It knows the fields of an index, but not its
// content.
//
//	word  "a phrase"  pre*  *suf  *in*  %fuzzy%  w'wi?d*'      words, in all TEXT fields or after @field:
//	@tag:{a | b*}  @number:[1 (5]  @number>=1  @place:[lon lat 5 km]  @vector:[VECTOR_RANGE 0.2 $v]  ismissing(@field)
//	a b   a | b   -a   ~a   (a)   (a b)=>{$slop: 1; $inorder: true; $weight: 2}
//	filter=>[KNN 10 @vector $v AS distance]
//
// The dialects differ in what binds more tightly:
//
//	              dialect 1       dialects 2 and 3
//	(a) b | c     (a) (b | c)     ((a) b) | c
//	-a b          -(a b)          (-a) b
//	@f:a b        @f:(a b)        (@f:a) b
package query
