package interceptor_test

import (
	"bytes"
	"compress/gzip"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// codes returns the codes of the dead letters, and forgets them.
func (d *deadLetters) codes() (all []string) {
	for _, letter := range *d {
		code, _, _ := strings.Cut(letter, ":")
		all = append(all, code)
	}
	*d = nil
	return all
}

const (
	schemaID  = "\x00\x00\x00\x00\x07"
	avroDatum = "\x1eann@example.org\xf4\x03"
)

// encodedRecords each hold ann@example.org.
func encodedRecords(t *testing.T) map[string]*record.Slab {
	t.Helper()
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	if _, err := w.Write([]byte("ann@example.org")); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	wide := strings.Join(strings.Split("ann@example.org", ""), "\x00")
	return map[string]*record.Slab{
		"Avro with a schema id":     bodies(schemaID + avroDatum),
		"Protobuf with a schema id": bodies(schemaID + "\x00\x0a\x0fann@example.org"),
		"a schema id in a header":   batchOf("sluice.record.header.0.__value_schema_id=x| ann@example.org "),
		"Avro with its schema":      batchOf("flume.avro.schema.hash=1| ann@example.org "),
		"bare Avro":                 bodies(avroDatum),
		"bare Protobuf":             bodies("\x0a\x0fann@example.org"),
		"an Avro container":         bodies("Obj\x01ann@example.org"),
		"a Flume event":             bodies("\x00\x1eann@example.org"),
		"gzip":                      bodies(zipped.String()),
		"UTF-16 with its mark":      bodies("\xff\xfe" + wide + "\x00"),
		"UTF-16":                    bodies("\x00" + wide),
	}
}

var emailMaskers = [][]string{
	{"redact", "find", "email"},
	{"search_replace", "searchPattern", `\w+@[\w.]+`, "replaceString", "***"},
}

func TestMaskingRejectsWhatIsNotText(t *testing.T) {
	for _, masker := range emailMaskers {
		one, dead := newRejecting(t, masker[0], masker[1:]...)
		for name, batch := range encodedRecords(t) {
			came := texts(batch)[0]
			passed := intercept(t, one, batch)
			if len(passed) > 0 || len(*dead) != 1 || !strings.HasSuffix((*dead)[0], came) {
				t.Errorf("%s, %s: passed %q and rejected %q, want it rejected unchanged", masker[0], name, passed, *dead)
			}
			check(t, dead.codes(), "not_text")
		}
	}
}

func TestMaskingEditsTextWithOddBytesAndJSONWithASchemaID(t *testing.T) {
	for _, masker := range emailMaskers {
		one, _ := newRejecting(t, masker[0], masker[1:]...)
		for _, text := range []string{"1\x01%\x012", "\x1b[31m %\x1b[0m", "caf\xe9 %", "% \x00", schemaID + `{"to":"%"}`} {
			in, want := strings.Replace(text, "%", "ann@example.org", 1), strings.Replace(text, "%", "***", 1)
			check(t, intercept(t, one, bodies(in)), "|"+want)
		}
	}
}

func TestMaskingKeepsJSONWithASchemaIDTrueToItsTypes(t *testing.T) {
	for _, masker := range [][]string{{"redact", "fields", "pin"}, {"search_replace", "searchPattern", `\d+`, "replaceString", "*"}} {
		one, dead := newRejecting(t, masker[0], masker[1:]...)
		check(t, intercept(t, one, bodies(schemaID+`{"pin":1234}`)))
		check(t, dead.codes(), "not_text")
	}
}

func TestMaskingLeavesATombstoneEmpty(t *testing.T) {
	const tombstone = "key=7;sluice.record.tombstone=true;|"
	for _, masker := range [][]string{{"redact", "fields", "pin"}, {"search_replace", "searchPattern", "^", "replaceString", "x"}} {
		one, _ := newRejecting(t, masker[0], masker[1:]...)
		check(t, intercept(t, one, batchOf(tombstone)), tombstone)
	}
}

func TestOnlySearchReplaceCanBeToldToEditATypedRecord(t *testing.T) {
	one, dead := newRejecting(t, "redact", "find", "email", "onInvalid", "keep")
	check(t, intercept(t, one, bodies(schemaID+avroDatum, "\x04 ann@example.org")), "|\x04 ***")
	check(t, dead.codes(), "not_text")

	settings := settingsOf("search_replace", "searchPattern", "ann", "replaceString", "bob").WithCompat(true)
	chain, err := interceptor.Chain(settings, interceptor.Env{Compat: true, DeadLetters: dead})
	if err != nil {
		t.Fatal(err)
	}
	check(t, intercept(t, chain[0], bodies(schemaID+avroDatum)), "|"+schemaID+strings.Replace(avroDatum, "ann", "bob", 1))
}

func TestSearchReplaceRejectsInvalidBytesThatMatter(t *testing.T) {
	for _, c := range []struct{ pattern, charset, in, want string }{
		{`密码=\S+`, "UTF-8", "\xc3\xdc\xc2\xeb=hunter2", ""},
		{`密码=\S+`, "GBK", "\xc3\xdc\xc2\xeb=hunter2", "*"},
		{`name=\p{L}+`, "UTF-8", "name=Jos\xe9phine", ""},
		{`pin=\d+`, "US-ASCII", "caf\xe9 pin=1", ""},
		{`pin=\d+`, "US-ASCII", "caf\xe9", "caf\xe9"},
		{`pin=\d+`, "UTF-16LE", "pin=1", ""},
		{`p`, "UTF-16LE", "p\x00i\x00", "*\x00i\x00"},
		{`[^\x20-\x7e]`, "UTF-8", "a\x00b\xff", "a*b*"},
		{`\uFFFD`, "UTF-8", "caf\xe9", "caf*"},
	} {
		one, dead := newRejecting(t, "search_replace", "searchPattern", c.pattern, "replaceString", "*", "charset", c.charset)
		got := intercept(t, one, bodies(c.in))
		if c.want != "" {
			check(t, got, "|"+c.want)
			continue
		}
		check(t, got)
		check(t, dead.codes(), "not_text")
	}
}

func TestAnEventThatTakesTooLongToMatchIsADeadLetter(t *testing.T) {
	tier.Medium(t)
	const pattern = `(?=a)((a+)+b)`
	slow := strings.Repeat("a", 60)
	for _, kv := range [][]string{
		{"search_replace", "searchPattern", pattern, "onInvalid", "keep"},
		{"regex_filter", "regex", pattern, "excludeEvents", "true"},
		{"regex_extractor", "regex", pattern, "serializers", "s", "serializers.s.name", "h"},
	} {
		t.Run(kv[0], func(t *testing.T) {
			t.Parallel()
			one, dead := newRejecting(t, kv[0], kv[1:]...)
			check(t, intercept(t, one, bodies("x", slow, "y")), "|x", "|y")
			if strings.Count(strings.Join(*dead, ""), slow) != 1 {
				t.Errorf("got %q, want the event once, and not in the reason", *dead)
			}
			check(t, dead.codes(), "regex_timeout")
		})
	}
}

func TestRegexExtractorQuotesNoTextThatIsNoTime(t *testing.T) {
	settings := settingsOf("regex_extractor", "regex", `(\S+)`, "serializers", "s",
		"serializers.s.name", "timestamp", "serializers.s.type", millis, "serializers.s.pattern", "yyyy")
	for _, compat := range []bool{false, true} {
		var said bytes.Buffer
		chain, err := interceptor.Chain(settings, interceptor.Env{Compat: compat, Log: slog.New(slog.NewTextHandler(&said, nil))})
		if err != nil {
			t.Fatal(err)
		}
		if err := chain[0].Intercept(bodies("hunter2")); err != nil {
			said.WriteString(err.Error())
		}
		if strings.Contains(said.String(), "hunter2") || !strings.Contains(said.String(), "yyyy") {
			t.Errorf("compat %v: said %q, want the pattern and not the text", compat, said.String())
		}
	}
}
