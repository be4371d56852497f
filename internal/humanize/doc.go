// Package humanize formats numbers, sizes and times for people, in few columns.
package humanize
