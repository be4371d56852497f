// Package expr has the expressions of APPLY and FILTER, and the reducers of GROUPBY. They follow the search of
// Redis 8.6. The text of each error is a whole reply.
//
// The package knows no rows. An expression or a reducer lists the properties that it needs, and the caller
// passes their values in this order. Nobody changes the bytes or the list of a value, so values share them.
//
// From the loosest to the tightest, the operators are:
//
//	||
//	&&
//	!
//	==  !=  <  <=  >  >=
//	+  -
//	*  /  %
//	^
//
// Only ^ groups from the right. Comparisons do not group. A sign is a part of a number, so -2^2 is 4, and -@a is
// an error.
//
// Results have the same bits on every processor. Each computed number passes NumberOf, which knows only one NaN.
// Times are seconds since 1970 in UTC.
package expr
