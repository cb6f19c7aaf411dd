// Package textfile keeps released names working; the code is in internal/text/textfile.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package textfile

import (
	"io"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

func Invisible(s string) (at int, name string) { return textfile.Invisible(s) }

func Comment(name, value string) int { return textfile.Comment(name, value) }

func Warning(name, value string) string { return textfile.Warning(name, value) }

func Clean(text []byte) []byte { return textfile.Clean(text) }

func Read(path string, limit int) ([]byte, error) { return textfile.Read(path, limit) }

func ReadRegular(path string, limit int) ([]byte, error) { return textfile.ReadRegular(path, limit) }

func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	return textfile.ReadAll(r, name, limit)
}
