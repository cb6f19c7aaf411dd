package kindtest_test

import (
	"bytes"
	"compress/flate"
	"compress/zlib"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

func TestHTTPInflatesZlibAndRawBodiesUpToTheLimit(t *testing.T) {
	for name, writer := range map[string]func(io.Writer) io.WriteCloser{
		"zlib": func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) },
		"raw":  func(w io.Writer) io.WriteCloser { z, _ := flate.NewWriter(w, 6); return z },
	} {
		request := func(body string) string {
			var b bytes.Buffer
			w := writer(&b)
			if _, err := io.WriteString(w, `[{"body":"`+body+`"}]`); err != nil || w.Close() != nil {
				t.Fatal("cannot compress")
			}
			return b.String()
		}
		var out sourcetest.Out
		src, _ := kindtest.Running(t, builtIn.New, "http", &out, "maxRequestBytes", "10000")
		good := request("hello")
		for body, want := range map[string]int{good: 200, good[:len(good)-3]: 400, "": 400, "\xffnot deflate": 400, request(strings.Repeat("x", 1<<20)): 413} {
			if status, text, err := ask(t.Context(), src, "POST", "/", body, "Content-Encoding: Deflate"); err != nil || status != want {
				t.Errorf("%s %.20q: got %d %q, %v, want %d", name, body, status, text, err, want)
			}
		}
		if got := out.Bodies(); !slices.Equal(got, []string{"hello"}) {
			t.Errorf("%s: got %.20q", name, got)
		}
	}
}
