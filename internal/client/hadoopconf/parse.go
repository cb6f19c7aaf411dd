package hadoopconf

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/ianaindex"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	maxFileBytes = 4 << 20
	maxFiles     = 64 // read by one load, includes counted
	maxDepth     = 32 // of elements in one file
)

// parser adds the properties of files to conf.
type parser struct {
	conf  Conf
	stack []string // the files being read, outermost first
	files int
}

func (p *parser) parseFile(path string) error {
	if slices.Contains(p.stack, path) {
		return fmt.Errorf("%s includes itself", path)
	}
	if p.files++; p.files > maxFiles {
		return fmt.Errorf("%s: more than %d files are included", path, maxFiles)
	}
	text, err := bounded.ReadRegular(path, maxFileBytes)
	if err != nil {
		return err
	}
	p.stack = append(p.stack, path)
	defer func() { p.stack = p.stack[:len(p.stack)-1] }()
	return p.parse(path, text)
}

func (p *parser) parse(path string, text []byte) error {
	d := document{parser: p, path: path, Decoder: newDecoder(text)}
	found := false
	err := d.children(func(root xml.StartElement) error {
		if name := root.Name.Local; name != "configuration" && len(p.stack) <= 1 {
			return d.errorf("the root element is <%s>, want <configuration>", name)
		}
		found = true
		return d.element(root, 0)
	})
	if err == nil && !found {
		return d.errorf("no <configuration> element")
	}
	return err
}

// newDecoder honors a byte order mark, or else the encoding in the XML declaration.
func newDecoder(text []byte) *xml.Decoder {
	hadMark := len(text) > 0 && text[0] >= utf8.RuneSelf // XML begins with ASCII
	text = textfile.Clean(text)
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(label string, r io.Reader) (io.Reader, error) {
		// If the declaration was readable without a mark, the file is not UTF-16.
		if hadMark || strings.HasPrefix(strings.ToUpper(label), "UTF") {
			return r, nil
		}
		if strings.EqualFold(label, "GB2312") {
			label = "GBK" // its superset
		}
		charset, err := ianaindex.IANA.Encoding(label)
		if err != nil || charset == nil {
			return nil, errors.New("unknown encoding; save the file as UTF-8")
		}
		return charset.NewDecoder().Reader(r), nil
	}
	return d
}

// document is one file being read.
type document struct {
	*xml.Decoder
	parser *parser
	path   string
}

func (d document) place() string {
	line, _ := d.InputPos()
	return fmt.Sprintf("%s:%d", d.path, line)
}

func (d document) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", d.place(), fmt.Errorf(format, args...))
}

func (d document) invalid(err error) error {
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		return d.errorf("invalid XML: %s", syntax.Msg)
	}
	return d.errorf("%w", err)
}

// children calls visit, which must consume the element, for each child of the current one.
func (d document) children(visit func(xml.StartElement) error) error {
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil // the decoder reports an element that is still open as a syntax error
		}
		if err != nil {
			return d.invalid(err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if err := visit(t); err != nil {
				return err
			}
		case xml.EndElement:
			return nil
		}
	}
}

func (d document) skip() error {
	if err := d.Skip(); err != nil {
		return d.invalid(err)
	}
	return nil
}

// element reads the properties in e. Like Hadoop, it looks inside elements it does not know.
func (d document) element(e xml.StartElement, depth int) error {
	switch {
	case depth > maxDepth:
		return d.errorf("elements are nested more than %d deep", maxDepth)
	case e.Name.Local == "property":
		return d.property(e)
	case e.Name.Local == "include":
		return d.include(e, depth)
	}
	return d.children(func(child xml.StartElement) error { return d.element(child, depth+1) })
}

func (d document) property(e xml.StartElement) error {
	place := d.place()
	fields := map[string]string{}
	for _, a := range e.Attr {
		fields[a.Name.Local] = a.Value
	}
	err := d.children(func(child xml.StartElement) error {
		field := child.Name.Local
		if field == "property" {
			return d.errorf("<property> inside <property>: is a </property> missing?")
		}
		var text string
		if err := d.DecodeElement(&text, &child); err != nil {
			if field == "value" { // the decoder's message quotes the text, which may be a secret
				return d.errorf("invalid XML in a <value>: write & as &amp; and < as &lt;, use the file's encoding, and end it with </value>")
			}
			return d.invalid(err)
		}
		fields[field] = text
		return nil
	})
	if name := strings.TrimSpace(fields["name"]); err == nil && name != "" {
		d.parser.conf.set(name, property{value: fields["value"], place: place, final: strings.TrimSpace(fields["final"]) == "true"})
	}
	return err
}

// include reads the file that an <xi:include> names, or its <xi:fallback> if that is missing.
func (d document) include(e xml.StartElement, depth int) error {
	place := d.place()
	path, err := d.includedPath(e)
	if err != nil {
		return err
	}
	_, missing := os.Stat(path)
	if !errors.Is(missing, fs.ErrNotExist) {
		if err := d.parser.parseFile(path); err != nil {
			return fmt.Errorf("%s: include: %w", place, err)
		}
		return d.skip()
	}
	hasFallback := false
	err = d.children(func(child xml.StartElement) error {
		hasFallback = hasFallback || child.Name.Local == "fallback"
		return d.element(child, depth+1)
	})
	if err == nil && !hasFallback {
		return fmt.Errorf("%s: included file %q does not exist", place, path)
	}
	return err
}

func (d document) includedPath(e xml.StartElement) (string, error) {
	i := slices.IndexFunc(e.Attr, func(a xml.Attr) bool { return a.Name.Local == "href" })
	if i < 0 {
		return "", d.errorf("<xi:include> has no href")
	}
	path := e.Attr[i].Value
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" {
		path = u.Path + u.Opaque
	} else if strings.Contains(path, "://") {
		return "", d.errorf("only local files can be included")
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(d.path), path)
	}
	return filepath.Clean(path), nil
}
