// Package console serves the files of the web console. They are the same for everyone:
// all data comes from the admin API. static/README.md says how a page is written.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
	"time"
)

//go:embed static/index.html static/*.svg static/*.js static/lib static/pages
var embedded embed.FS

// prefix is the path of every file but the page itself, which is at /.
const prefix = "/console/"

// dirVariable names a copy of static to serve instead, so that an edit needs no rebuild.
const dirVariable = "SLUICE_DEV_CONSOLE"

// policy allows the console's own files and requests, and no way to turn a string into markup or code.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

const writeTimeout = 30 * time.Second

// contentTypes are fixed, since the machine's MIME table may be wrong about JavaScript.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Handler serves / and the files below /console/, and leaves other paths to notFound.
func Handler(notFound http.Handler) http.Handler {
	files, _ := fs.Sub(embedded, "static") // fails only for a malformed name
	if dir := os.Getenv(dirVariable); dir != "" {
		files = os.DirFS(dir)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ours := strings.CutPrefix(r.URL.Path, prefix)
		if r.URL.Path == "/" {
			name, ours = "index.html", true
		}
		contentType := contentTypes[path.Ext(name)]
		if !ours || contentType == "" || r.Method != http.MethodGet && r.Method != http.MethodHead {
			notFound.ServeHTTP(w, r)
			return
		}
		content, err := read(files, name)
		if err != nil {
			notFound.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Type", contentType)
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache") // revalidated, so that an upgrade shows at once
		h.Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(content)))
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // an embedder's writer may have none
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	})
}

// read returns a file. all.css is every style sheet, the library's first.
func read(files fs.FS, name string) ([]byte, error) {
	if name != "all.css" {
		return fs.ReadFile(files, name)
	}
	var all []byte
	for _, pattern := range []string{"lib/*.css", "pages/*/*.css"} {
		names, err := fs.Glob(files, pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			sheet, err := fs.ReadFile(files, name)
			if err != nil {
				return nil, err
			}
			all = append(all, sheet...)
		}
	}
	return all, nil
}
