package interceptor

import "github.com/sluicehq/sluice/internal/java/charsets"

// Charset reads and writes one of Java's character sets. It is safe for use by
// several goroutines.
type Charset = charsets.Charset

// CharsetNamed finds a character set by a name or alias of Java; "" is UTF-8.
func CharsetNamed(name string) (*Charset, error) { return charsets.Lookup(name) }
