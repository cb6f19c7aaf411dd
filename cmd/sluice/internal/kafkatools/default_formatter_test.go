//go:build long

package kafkatools

import (
	"bufio"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func propertiesOf(t *testing.T, notes io.Writer, pairs ...string) *properties {
	t.Helper()
	p, err := readProperties("", pairs, notes)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// formatted returns what the default formatter prints for r, and its warnings.
func formatted(t *testing.T, r *kgo.Record, pairs ...string) (text, warnings string, err error) {
	t.Helper()
	var out, notes strings.Builder
	print, err := formatterOf(defaultFormatter, propertiesOf(t, &notes, pairs...))
	if err != nil {
		t.Fatal(err)
	}
	w := bufio.NewWriter(&out)
	err = print(w, r)
	_ = w.Flush() // a Builder takes everything
	return out.String(), notes.String(), err
}

func TestDeserializersPrintKeysValuesAndHeadersAsJavaDoes(t *testing.T) {
	const fails = ""
	for _, c := range []struct{ class, data, want string }{
		{"Long", "\x00\x00\x00\x00\x00\x00\x001", "49"},
		{"Long", "\xff\xff\xff\xff\xff\xff\xff\xfe", "-2"},
		{"Long", "49", fails},
		{"Integer", "\x80\x00\x00\x00", "-2147483648"},
		{"Short", "\xff\xff", "-1"},
		{"Float", "\x3d\xcc\xcc\xcd", "0.1"},
		{"Float", "\x00\x00\x00\x01", "1.4E-45"},
		{"Float", "\xff\x80\x00\x00", "-Infinity"},
		{"Double", "\xbf\xf8\x00\x00\x00\x00\x00\x00", "-1.5"},
		{"Double", "\xc1\x63\x12\xd0\x00\x00\x00\x00", "-1.0E7"},
		{"Double", "\x7f\xf8\x00\x00\x00\x00\x00\x00", "NaN"},
		{"Boolean", "\x01", "true"},
		{"Boolean", "\x02", fails},
		{"UUID", "A-2-3-4-5", "0000000a-0002-0003-0004-000000000005"},
		{"UUID", "abc", fails},
		{"Bytes", "a\\\x00\xff", `a\x5C\x00\xFF`},
		{"String", "é\xff", "é\uFFFD"},
		{"ByteArray", "\xff", "\xff"},
		{"Void", "x", fails},
	} {
		class, data := serializationPackage+c.class+"Deserializer", []byte(c.data)
		got, warnings, err := formatted(t, &kgo.Record{Key: data, Value: data, Headers: []kgo.RecordHeader{{Key: "h", Value: data}, {Key: "n"}}},
			"print.key=true", "print.headers=true", "key.deserializer="+class, "value.deserializer="+class, "headers.deserializer="+class)
		want := "h:" + c.want + ",n:null\t" + c.want + "\t" + c.want + "\n"
		if c.want == fails {
			want = ""
		}
		if got != want || warnings != "" || (err != nil) != (c.want == fails) {
			t.Errorf("%s of %q: got %q, warnings %q and %v; want %q", c.class, c.data, got, warnings, err, want)
		}
	}
}

func TestAFormatterPropertyIsAppliedOrNamed(t *testing.T) {
	const text = "value.deserializer=" + serializationPackage + "StringDeserializer "
	r := &kgo.Record{Partition: 1, Offset: 2, LeaderEpoch: 3, Key: []byte("k"), Value: []byte("\x00v")}
	for _, c := range []struct{ pairs, want, warning string }{
		{"print.partition=true print.offset=true print.delivery=true print.epoch=true print.value=false", "Partition:1\tOffset:2\tDelivery:NOT_PRESENT\tEpoch:3\n", ""},
		{"print.key=TRUE print.value=False", "k\n", ""},
		{"print.value=false", "", ""},
		{text + "value.deserializer.deserializer.encoding=UTF-16", "v\n", ""},
		{text + "value.deserializer.encoding=UTF-16", "\x00v\n", `"value.deserializer.encoding"`},
		{text + "value.deserializer.deserializer.encoding=Klingon", "\x00v\n", "encoding of value.deserializer"},
		{"print.key=yes", "\x00v\n", `print.key="yes"`},
		{"header.deserializer=x", "\x00v\n", `did you mean "headers.deserializer"`},
		{"value.deserializer=com.example.Mine", "\x00v\n", `value.deserializer "com.example.Mine" is ignored`},
	} {
		got, warnings, err := formatted(t, r, strings.Fields(c.pairs)...)
		if got != c.want || err != nil || !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
			t.Errorf("%s: got %q, warnings %q and %v; want %q and %q", c.pairs, got, warnings, err, c.want, c.warning)
		}
	}
	for class := range formatters {
		var notes strings.Builder
		if _, err := formatterOf(class, propertiesOf(t, &notes, "invented=1")); err != nil || !strings.Contains(notes.String(), `"invented"`) {
			t.Errorf("%s: got %v and warnings %q, want one of the unknown property", class, err, &notes)
		}
	}
}

func TestAReaderPropertyIsAppliedOrNamed(t *testing.T) {
	a, b, v := kgo.RecordHeader{Key: "a", Value: []byte("1")}, kgo.RecordHeader{Key: "b", Value: []byte("2")}, []byte("v")
	for _, c := range []struct {
		pairs, line string
		want        kgo.Record
		warning     string
	}{
		{"parse.key=True null.marker=", "k\t", kgo.Record{Key: []byte("k")}, ""},
		{`parse.headers=true headers.separator=\|`, "a:1|b:2\tv", kgo.Record{Headers: []kgo.RecordHeader{a, b}, Value: v}, ""},
		{"parse.headers=true headers.separator=|", "a:1|b:2\tv", kgo.Record{Headers: []kgo.RecordHeader{a, b}, Value: v}, ""},
		{"parse.headers=true null.marker=NULL", "NULL\tv", kgo.Record{Value: v}, ""},
		{"parse.headers=true ignore.error=true", "a:1,c\tv", kgo.Record{Headers: []kgo.RecordHeader{a, {Key: "c"}}, Value: v}, ""},
		{"key.separator=:", "v", kgo.Record{Value: v}, "key.separator has no effect without parse.key"},
		{"parse.key=true key.separator=", "v", kgo.Record{Value: v}, "key.separator is empty"},
	} {
		var notes strings.Builder
		format, err := readerFormat(propertiesOf(t, &notes, strings.Fields(c.pairs)...))
		if err != nil {
			t.Fatal(err)
		}
		got, err := format.Record([]byte(c.line), 1)
		if err != nil || !reflect.DeepEqual(*got, c.want) || !strings.Contains(notes.String(), c.warning) || c.warning == "" && notes.Len() > 0 {
			t.Errorf("%s: got %+v, warnings %q and %v; want %+v and %q", c.pairs, got, &notes, err, c.want, c.warning)
		}
	}
}
