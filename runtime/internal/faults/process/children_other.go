//go:build !linux && !darwin

package process

// children cannot be listed here. Those of a killed node end when they find their pipes closed.
func children() []int { return nil }
