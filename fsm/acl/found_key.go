package acl

import "slices"

// ReadsKey reports whether one selector of a user allows a request, and lets it read a key that it has found by itself.
func (u *Users) ReadsKey(user *User, r *Request, key []byte) (isAllowed bool, comparisons int) {
	if user == nil {
		return false, 0
	}
	steps := maxSteps
	isAllowed = slices.ContainsFunc(user.selectors, func(s *selector) bool {
		return (s.readsAll() || s.allowsKey(key, Read, &steps)) && s.check(u.catalog, r, &steps).Reason == Allowed
	})
	return isAllowed, min(maxSteps-steps, maxSteps)
}
