//go:build !linux

package tuning

func unmapExecutable() {}
