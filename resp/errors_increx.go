package resp

// The errors of INCREX.
const (
	ErrIncrementNotInteger = "ERR Increment is not an integer or out of range"
	ErrIncrementNotFloat   = "ERR Increment is not a valid float"
	ErrIncrementInfinite   = "ERR BYFLOAT increment cannot be Infinity"
	ErrLowerNotInteger     = "ERR LBOUND is not an integer or out of range"
	ErrUpperNotInteger     = "ERR UBOUND is not an integer or out of range"
	ErrLowerNotFloat       = "ERR LBOUND is not a valid float"
	ErrUpperNotFloat       = "ERR UBOUND is not a valid float"
	ErrBoundsReversed      = "ERR LBOUND can't be greater than UBOUND"
	ErrENXAlone            = "ERR ENX flag requires an expiration"
	ErrValueInfinite       = "ERR value cannot be Infinity"
	ErrAppliedInfinite     = "ERR applied increment would be Infinity"
	ErrAppliedOverflow     = "ERR applied increment would overflow"
)
