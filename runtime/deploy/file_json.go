package deploy

import (
	"encoding/json"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// MarshalJSON converts a text that is not UTF-8 as the reader of flume.conf does. JSON
// would replace its bytes, and a sent or stored definition would mean something else.
func (f File) MarshalJSON() ([]byte, error) {
	if !utf8.ValidString(f.Text) {
		f.Text = string(textfile.Clean([]byte(f.Text)))
	}
	if !utf8.ValidString(f.Text) {
		f.Text, _ = charmap.ISO8859_1.NewDecoder().String(f.Text) // every byte is a character
	}
	type plain File
	return json.Marshal(plain(f))
}
