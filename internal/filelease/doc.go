// Package filelease tells by a file lease whether a process has a file open for writing.
package filelease
