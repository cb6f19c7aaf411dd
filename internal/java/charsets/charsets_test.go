package charsets

import (
	"bytes"
	"testing"
)

func mustLookup(t *testing.T, name string) *Charset {
	t.Helper()
	c, err := Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var samples = []struct{ name, raw, text string }{
	{"cp936", "a\xb6\xa9\xb5\xa5", "a订单"},
	{"gb18030-2000", "\x94\x39\xfc\x36\xd6\xd0", "😀中"},
	{"SJIS", "\x95\x5c\x81\x60\xb1", "表〜ｱ"},
	{"MS932", "\x81\x60", "～"},
	{"eucjis", "\x8f\xb0\xa1\xc6\xfc", "丂日"},
	{"ks_c_5601-1987", "\xc7\xd1", "한"},
	{"csBig5", "\xa4\xa4", "中"},
	{"ansi-1251", "\xc4\xe0", "Да"},
	{"866", "\x84\xa0", "Да"},
	{"ISO_8859-2:1987", "\xa3", "Ł"},
	{"UnicodeLittle", "\xff\xfe=\xd8\x00\xdea\x00", "😀a"},
	{"UnicodeBig", "\xfe\xff\x00a", "a"},
	{"X-UTF-32LE", "a\x00\x00\x00", "a"},
	{"unicode-1-1-utf-8", "é", "é"},
}

func TestTextSurvivesBothWaysAndAnyTear(t *testing.T) {
	for _, s := range samples {
		c := mustLookup(t, s.name)
		if got := c.Encode(nil, []byte(s.text)); string(got) != s.raw {
			t.Errorf("%s: encoded as %q, want %q", s.name, got, s.raw)
		}
		c, mark := c.Sniff([]byte(s.raw))
		raw := []byte(s.raw[mark:])
		for tear := range len(raw) + 1 {
			whole := c.Whole(raw[:tear])
			if got := c.Decode(c.Decode(nil, raw[:whole]), raw[whole:]); string(got) != s.text {
				t.Errorf("%s torn at %d: decoded as %q, want %q", s.name, tear, got, s.text)
			}
		}
	}
}

func TestMalformedBytesAreReplacedAndReported(t *testing.T) {
	for _, s := range []struct{ name, raw, text string }{
		{"UTF-8", "a\xe4\xb8b\xff", "a?b?"},
		{"US-ASCII", "a\x80", "a?"},
		{"windows-1251", "a\x98", "a?"},
		{"GBK", "\xd6,\xd6\xd0\xd6", "?,中?"},
		{"Shift_JIS", "\x85a", "?a"},
		{"UTF-16BE", "\xd8\x00\x00a\x00", "?a?"},
		{"UTF-32BE", "\x00\x11\x00\x00", "?"},
	} {
		if got, valid := mustLookup(t, s.name).DecodeWith(nil, []byte(s.raw), "?"); valid || string(got) != s.text {
			t.Errorf("%s: got %q, valid %v, want %q", s.name, got, valid, s.text)
		}
	}
}

// Lines are split before they are decoded.
func TestNoCharacterSwallowsANewline(t *testing.T) {
	for _, name := range Names() {
		c := mustLookup(t, name)
		for first := 0x80; first <= 0xff && c.Unit() == 1; first++ {
			if got := c.Decode(nil, []byte{byte(first), '\n', 'a', 'b'}); !bytes.HasSuffix(got, []byte("\nab")) {
				t.Fatalf("%s: %#x and a newline became %q", name, first, got)
			}
		}
	}
}
