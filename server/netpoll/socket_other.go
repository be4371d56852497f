//go:build unix && !linux && !darwin

package netpoll

func unsent(int) (int, error) { return 0, nil }

func unread(int) (int, error) { return 0, nil }

func hasHungUp(int) bool { return false }
