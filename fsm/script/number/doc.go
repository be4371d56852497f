// Package number parses, prints and calculates numbers as the C library does for the Lua in
// Redis: printf, strtod, conversions to integers, and the functions of <math.h>.
//
// Invariant: results have the same bits on every processor. Two things could break this:
//
//   - Some processors compute x*y + z with one rounding instead of two, unless the product is
//     converted to float64.
//   - The functions of package math differ in the last bit.
//
// So the functions here calculate with twice the digits and round at the end. The result is the
// float64 nearest to the exact value. The C library returns the same value in nearly all cases.
//
// The sign of a NaN also differs between processors, and scripts can print it. The functions
// return the NaN that the C library returns on x86-64. No NaN here is the result of an
// arithmetic operation.
package number
