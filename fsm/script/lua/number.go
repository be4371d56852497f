package lua

import "redoubt/fsm/script/number"

// ToNumber converts v as arithmetic does. v must be a number, or a string that contains one.
func (v Value) ToNumber() (float64, bool) {
	if v.isNumber() {
		return v.float(), true
	}
	if v.isString() {
		return number.Parse(v.str())
	}
	return 0, false
}

// ToString is v.ToString with a charge for numbers.
func (m *Machine) ToString(v Value) (string, bool) {
	if v.isNumber() {
		m.Surcharge(number.AppendCost(v.float()))
		var buf [32]byte
		v = m.Clone(string(number.Append(buf[:0], v.float())))
	}
	return v.AsString()
}

// ToString converts v as string functions do. v must be a string or a number.
func (v Value) ToString() (string, bool) {
	if v.isString() {
		return v.str(), true
	}
	if v.isNumber() {
		var buf [32]byte
		return string(number.Append(buf[:0], v.float())), true
	}
	return "", false
}
