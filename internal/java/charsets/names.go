package charsets

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// javaSets has a line for each set, with fields separated by "|": its name and aliases,
// and the decodings and encodings in which Java differs from x/text (see newTable).
//
//go:embed java.txt
var javaSets string

var unicodeSets = map[string]Charset{
	"UTF-8":          {unit: 1},
	"UTF-16":         {unit: 2, detect: true, writesBOM: true},
	"UTF-16BE":       {unit: 2},
	"UTF-16LE":       {unit: 2, little: true},
	"x-UTF-16LE-BOM": {unit: 2, little: true, detect: true, writesBOM: true},
	"UTF-32":         {unit: 4, detect: true},
	"UTF-32BE":       {unit: 4, detect: true},
	"UTF-32LE":       {unit: 4, little: true, detect: true},
	"X-UTF-32BE-BOM": {unit: 4, detect: true, writesBOM: true},
	"X-UTF-32LE-BOM": {unit: 4, little: true, detect: true, writesBOM: true},
}

// multiByteSets gives the encoding that each such set is based on. The base is a
// superset, so some characters are read that Java takes for malformed.
var multiByteSets = map[string]encoding.Encoding{
	"GB2312":        simplifiedchinese.GBK,
	"GBK":           simplifiedchinese.GBK,
	"x-mswin-936":   simplifiedchinese.GBK,
	"GB18030":       simplifiedchinese.GB18030,
	"Big5":          traditionalchinese.Big5,
	"Big5-HKSCS":    traditionalchinese.Big5,
	"x-windows-950": traditionalchinese.Big5,
	"Shift_JIS":     japanese.ShiftJIS,
	"windows-31j":   japanese.ShiftJIS,
	"EUC-JP":        japanese.EUCJP,
	"EUC-KR":        korean.EUCKR,
	"x-windows-949": korean.EUCKR,
}

// otherAliases are names that java.txt lacks: those of other JDKs, and those that
// sluice accepts on its own.
var otherAliases = map[string]string{
	"": "UTF-8", "gb18030-2000": "GB18030", "default": "US-ASCII",
	"utf-16-be": "UTF-16BE", "utf-16-le": "UTF-16LE", "utf-32-be": "UTF-32BE", "utf-32-le": "UTF-32LE",
}

func key(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "_", "-"))
}

var byKey = sync.OnceValue(func() map[string]*Charset {
	all := map[string]*Charset{}
	for line := range strings.Lines(javaSets) {
		fields := strings.Split(line, "|")
		if len(fields) != 3 {
			continue // a comment
		}
		names := strings.Fields(fields[0])
		c, ok := unicodeSets[names[0]]
		if !ok {
			c = Charset{unit: 1, table: sync.OnceValue(func() *table { return newTable(multiByteSets[names[0]], fields[1], fields[2]) })}
		}
		c.name = names[0]
		for _, name := range names {
			all[key(name)] = &c
		}
	}
	for alias, name := range otherAliases {
		all[alias] = all[key(name)]
	}
	return all
})

// Common names the sets that most users look for, for messages.
const Common = "UTF-8, UTF-16, ISO-8859-1, windows-1252, GBK, GB18030, Big5, Shift_JIS or EUC-KR"

// Lookup finds a character set by a name or alias of Java, in any case; "" is UTF-8.
func Lookup(name string) (*Charset, error) {
	if c := byKey()[key(name)]; c != nil {
		return c, nil
	}
	return nil, fmt.Errorf("character set %q is not supported; use a name such as %s", name, Common)
}

// Names lists the sets by their canonical names.
func Names() []string {
	var names []string
	for _, c := range byKey() {
		names = append(names, c.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

var processDefault atomic.Pointer[Charset]

// Default is what a JVM's file.encoding is to Flume: the set of the components that
// cannot name one. It is UTF-8 until [SetDefault] is called.
func Default() *Charset {
	if c := processDefault.Load(); c != nil {
		return c
	}
	utf8, _ := Lookup("") // always there
	return utf8
}

// SetDefault changes [Default] for the components that are made afterwards.
func SetDefault(c *Charset) { processDefault.Store(c) }
