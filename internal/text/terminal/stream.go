package terminal

import (
	"encoding/json"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// IsTerminal reports whether stream is a file that is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Columns returns the width of the terminal w, or otherwise if it has none.
func Columns(w io.Writer, otherwise int) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return otherwise
}

// WriteJSON writes v as a JSON document that is safe to print. An empty indent writes one line.
func WriteJSON(w io.Writer, v any, indent string) error {
	var document strings.Builder
	e := json.NewEncoder(&document)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, EscapeJSON(document.String()))
	return err
}
