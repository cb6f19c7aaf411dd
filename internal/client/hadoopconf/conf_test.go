package hadoopconf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

func write(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func prop(name, value string) string {
	return "<property><name>" + name + "</name><value>" + value + "</value></property>\n"
}

func site(body ...string) string {
	return `<configuration xmlns:xi="http://www.w3.org/2001/XInclude">` + "\n" + strings.Join(body, "") + "</configuration>\n"
}

func load(t *testing.T, files map[string]string) (Conf, error) {
	return LoadFrom([]string{write(t, t.TempDir(), files)}, "core-site.xml", "hdfs-site.xml")
}

func expectValues(t *testing.T, c Conf, err error, want map[string]string) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	for key, value := range want {
		if got := c.Get(key); got != value {
			t.Errorf("%s = %q, want %q", key, got, value)
		}
	}
}

func TestEachFileIsFoundAsFlumeFindsIt(t *testing.T) {
	dir := write(t, t.TempDir(), map[string]string{
		"flume/hdfs-site.xml":           site(prop("hdfs", "flume")),
		"conf/core-site.xml":            site(prop("core", "conf")),
		"conf/hdfs-site.xml":            site(prop("hdfs", "conf")),
		"home/etc/hadoop/core-site.xml": site(prop("core", "home")),
		"old/conf/core-site.xml":        site(prop("core", "old")),
	})
	for _, c := range []struct{ flume, conf, home, wantCore, wantHDFS string }{
		{},
		{home: "home", wantCore: "home"},
		{home: "old", wantCore: "old"},
		{conf: "conf", home: "home", wantCore: "conf", wantHDFS: "conf"},
		{conf: "missing", home: "home"},
		{flume: "flume", conf: "conf", wantCore: "conf", wantHDFS: "flume"},
	} {
		for name, sub := range map[string]string{"FLUME_CONF_DIR": c.flume, "HADOOP_CONF_DIR": c.conf, "HADOOP_HOME": c.home, "HADOOP_PREFIX": ""} {
			if t.Setenv(name, ""); sub != "" {
				t.Setenv(name, filepath.Join(dir, sub))
			}
		}
		conf, err := Load()
		expectValues(t, conf, err, map[string]string{"core": c.wantCore, "hdfs": c.wantHDFS})
	}
}

func TestLaterValuesOverrideUnlessFinalOrEmpty(t *testing.T) {
	c, err := load(t, map[string]string{
		"core-site.xml": site(prop("a", "1"), prop("empty", "1"), prop("fs.default.name", "\n  hdfs://old\n"),
			`<property><name> final </name><value>1</value><final>true</final></property>`,
			`<property name="short" value="1" final="true"/>`,
			`<xi:include href="sub/one.xml"/><xi:include href="absent.xml"><xi:fallback>`+prop("fallback", "1")+`</xi:fallback></xi:include>`),
		"sub/one.xml":   site(`<xi:include href="two.xml"><xi:fallback>` + prop("unused", "1") + `</xi:fallback></xi:include>`),
		"sub/two.xml":   prop("included", "<![CDATA[a&b]]>&amp;c"),
		"hdfs-site.xml": site(prop("a", "2"), prop("empty", ""), prop("final", "2"), prop("short", "2")),
	})
	expectValues(t, c, err, map[string]string{
		"a": "2", "empty": "1", "final": "1", "short": "1", "fs.defaultFS": "hdfs://old", "included": "a&b&c", "fallback": "1", "unused": "",
	})
}

func TestReferencesAreExpanded(t *testing.T) {
	t.Setenv("SLUICE_SET", "set")
	t.Setenv("SLUICE_EMPTY", "")
	values, want := map[string]string{"host": "nn", "which": "host", "big": strings.Repeat("x", maxExpandedBytes)}, map[string]string{}
	for text, expanded := range map[string]string{
		"hdfs://${host}:${env.SLUICE_SET}":                  "hdfs://nn:set",
		"${${which}}":                                       "nn",
		"${env.SLUICE_EMPTY:-a-b}|${env.SLUICE_EMPTY-c}":    "a-b|",
		"${env.SLUICE_UNSET-d}|${env.SLUICE_UNSET}|${host}": "d|${env.SLUICE_UNSET}|${host}",
		"${big}": "${big}",
	} {
		values["key of "+text], want["key of "+text] = text, expanded
	}
	values["cycle"], want["cycle"] = "${cycle}", "${cycle}"
	expectValues(t, Of(values), nil, want)
}

func TestEncodingsAreHonored(t *testing.T) {
	declared := func(encoding, value string) string {
		return `<?xml version="1.0" encoding="` + encoding + `"?>` + "\r\n" + site(prop("a", value))
	}
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(declared("UTF-8", "é"))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{wide, "\uFEFF" + declared("utf-8", "é"), declared("ISO-8859-1", "\xe9"), declared("GB2312", "\xa8\xa6")} {
		c, err := load(t, map[string]string{"core-site.xml": text})
		expectValues(t, c, err, map[string]string{"a": "é"})
	}
}

func TestErrorsNameTheFileAndLineAndNoValue(t *testing.T) {
	for text, want := range map[string]string{
		"":                                    "core-site.xml:1: no <configuration>",
		"<html></html>":                       "core-site.xml:1: the root element is <html>",
		"<configuration>\n<property>\n":       "core-site.xml:3: invalid XML: unexpected EOF",
		site(prop("key", "a&SECRET")):         "core-site.xml:2: invalid XML in a <value>",
		site(prop("key", "a<SECRET>")):        "core-site.xml:2: invalid XML in a <value>",
		site("<property>\n", prop("a", "1")):  "core-site.xml:3: <property> inside <property>",
		site(`<xi:include href="gone.xml"/>`): "core-site.xml:2: included file",
		site(`<xi:include href="."/>`):        "is not a regular file",

		site(`<xi:include href="core-site.xml"/>`):                 "core-site.xml includes itself",
		site(`<xi:include href="http://127.0.0.1/x"/>`):            "only local files",
		site(strings.Repeat(`<xi:include href="empty.xml"/>`, 70)): "more than 64 files",
		site(strings.Repeat("<a>", 40)):                            "nested more than 32 deep",
		strings.Repeat(" ", maxFileBytes+1):                        "has more than 4194304 bytes",
	} {
		_, err := load(t, map[string]string{"core-site.xml": text, "empty.xml": site()})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%.80q: error %v, want one with %q", text, err, want)
		}
	}
}

func TestTypedValues(t *testing.T) {
	c, err := load(t, map[string]string{"core-site.xml": site(prop("bad", "SECRET"), prop("hex", "0x10"), prop("size", "128M"),
		prop("huge", "9e"), prop("time", "2m"), prop("plain", "5"), prop("list", "a, b\n c,"), prop("yes", "TRUE"))})
	hex, badHex := c.Int("hex", 0)
	size, badSize := c.Size("size", 0)
	unset, badUnset := c.Size("unset", 7)
	minutes, badMinutes := c.Duration("time", 0, time.Second)
	plain, badPlain := c.Duration("plain", 0, time.Second)
	got := fmt.Sprint(hex, size, unset, minutes, plain, c.List("list"), c.Bool("yes", false), c.Bool("bad", true))
	if err := errors.Join(err, badHex, badSize, badUnset, badMinutes, badPlain); err != nil || got != "16 134217728 7 2m0s 5s [a b c] true true" {
		t.Errorf("values %s, error %v", got, err)
	}
	if keys := c.Keys("h"); !slices.Equal(keys, []string{"hex", "huge"}) {
		t.Errorf("keys with h: %q", keys)
	}
	if _, err := c.Int("bad", 0); !strings.HasSuffix(fmt.Sprint(err), "core-site.xml:2: bad: want a whole number") {
		t.Errorf("a word as a number: %v", err)
	}
	if _, err := c.Size("huge", 0); err == nil {
		t.Error("a size beyond int64 is accepted")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(site(prop("fs.defaultFS", "hdfs://${a}"), `<property name="a" value="${a}${a}" final="true"/>`), "s3a://k:s/s@b/x")
	f.Fuzz(func(t *testing.T, text, path string) {
		if strings.Contains(text, "include") {
			return // it would name files of this machine
		}
		p := parser{conf: Of(nil), files: maxFiles}
		if p.parse("core-site.xml", []byte(text)) != nil {
			return
		}
		if parsed, err := ParsePath(path); err == nil {
			if q, err := p.conf.Qualify(parsed, "u"); err == nil && q.Scheme == "" {
				t.Errorf("%q is qualified without a scheme", path)
			}
		}
	})
}
