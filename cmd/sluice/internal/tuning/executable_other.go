//go:build !linux

package tuning

func executablePages() (unmap func()) { return func() {} }
