package expr

import "fmt"

// replyError is a whole reply for a client.
type replyError string

func (e replyError) Error() string { return string(e) }

const (
	errTooDeep       replyError = "Syntax error: the expression is nested too deeply"
	errMatchedTerms  replyError = "The function matched_terms is not supported"
	errNotNumeric    replyError = "Could not convert value to a number"
	errSubstrType    replyError = "Invalid type for substr. Expected string"
	errFormatEnd     replyError = "Bad format string!"
	errFormatValues  replyError = "Not enough arguments for format"
	errFormatVerb    replyError = "Unknown format specifier passed"
	errCountArgument replyError = "Count accepts 0 values only"
	errPercentage    replyError = "Percentage must be between 0.0 and 1.0"
	errResolution    replyError = "Invalid resolution"
	errSampleSize    replyError = "Sample size too large"
)

func errorf(format string, args ...any) error { return replyError(fmt.Sprintf(format, args...)) }

// excerpt returns as much of a client's text as an error repeats.
func excerpt[T string | []byte](text T) T { return text[:min(len(text), 128)] }

func missingValueError(property string) error {
	return errorf("Could not find the value for a parameter name, consider using EXISTS if applicable for %s",
		excerpt(property))
}

// kindError says that an argument, counted from 0, has the wrong kind. Redis shows its own numbers of the kinds.
func kindError(function string, position int, got, want Kind) error {
	code := [...]int{Number: 1, String: 3, Null: 4, List: 6}[got]
	check := "VALIDATE_ARG__STRING(v, 0)"
	if want == Number {
		check = "VALIDATE_ARG__TYPE(v, RSValue_Number)"
	}
	return errorf("Invalid type (%d) for argument %d in function '%s'. %s was false.", code, position, function, check)
}
