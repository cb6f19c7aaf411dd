package java_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/java/jaas"
)

type options = map[string]string

func TestAValueIsReadAsKafkaReadsIt(t *testing.T) {
	for text, want := range map[string]options{
		`a.B required;`: {},
		`a.B REQUIRED username="alice" password='s;e=c/r"et';`:       {"username": "alice", "password": `s;e=c/r"et`},
		`a.B required user_a@b = 123 x=p@ss{w}ord! x2="" ;`:          {"user_a@b": "123", "x": "p@ss{w}ord!", "x2": ""},
		`a.B required "a key"="\"\\\t\101\400\q" k=1 k=2;`:           {"a key": "\"\\\tA 0q", "k": "2"},
		"a.B /* x=1 */ required // y=2\n z=é / w=3\n v=\"${HOME}\";": {"z": "é", "v": "${HOME}"},
	} {
		e, err := jaas.Parse(text)
		if err != nil || e.Module != "a.B" || e.Class() != "B" || e.Flag != "required" || !maps.Equal(e.Options, want) {
			t.Errorf("%s: %v with %q, %v; want %q", text, e, e.Options, err, want)
		}
	}
}

func TestErrorsGiveAPlaceAndQuoteNothing(t *testing.T) {
	for text, want := range map[string]string{
		``:                                "at character 1: want the class",
		`hunter2`:                         "at character 8: want required",
		`B hunter2;`:                      "at character 3: want required",
		`B required password="hunter2"`:   "at character 30: want ';'",
		`B required password="hunter2;`:   "at character 21: this quote is not closed",
		`B required password=a hunter2;`:  "at character 30: want '='",
		`B required keyTab=/hunter2;`:     "double quotes",
		"B required;\n hunter2 required;": "at line 2, character 2: want exactly one",
		strings.Repeat("hunter2", 1<<18):  "longer than",
	} {
		if _, err := jaas.Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.40s: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		"A { B required p=\"hunter2\"; }":     "f:1:30: want ';' after '}'",
		"A {\n B required p=hunter2\n};":      "f:3:1: want ';'",
		"A { B required p=a@hunter2; };":      "f:1:19: want ';'",
		"A { B required p=\"${hunter2}\"; };": "f:1:18: this value has a ${NAME}",
		"hunter2 {};\nhunter2 {};":            "f:2:1: a second section",
		"B required p=hunter2;":               "f:1:3: want '{'",
		"A { B required;":                     "f:1:16: want '};'",
	} {
		if _, err := jaas.ParseFile("f", text, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestAnEntryPrintsNoOption(t *testing.T) {
	e := jaas.Entry{Module: "B", Options: options{"password": "hunter2"}}
	if printed := fmt.Sprintf("%v %+v %#v %s", e, &e, jaas.File{"A": {e}}, e); strings.Contains(printed, "hunter2") {
		t.Error(printed)
	}
}

const loginFile = `/* Two sections. */
KafkaClient {
  com.sun.security.auth.module.Krb5LoginModule required
  useKeyTab=TRUE // a comment
  keyTab="${keys}${/}flume.keytab" literal="${{a}} ${b";
};
internal.KafkaServer { a.Plain optional user_a-b="x"; a.Scram sufficient; };
`

func TestTheFileIsFoundThroughTheJVMsOptions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(path, []byte(loginFile), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{path, "=" + path, "file:" + path, "file://" + path} {
		env := options{"JAVA_OPTS": "-Xmx1g -Dkeys=/etc -D" + jaas.FileProperty + "=/overridden", "KAFKA_OPTS": "-D" + jaas.FileProperty + "=" + name}
		file, err := jaas.Load(jaas.FromEnvironment(func(name string) string { return env[name] }))
		if err != nil || len(file["KafkaClient"]) != 1 || len(file["internal.KafkaServer"]) != 2 {
			t.Fatalf("%s: %v, %v", name, file, err)
		}
		client := file["KafkaClient"][0]
		if want := (options{"useKeyTab": "TRUE", "keyTab": "/etc/flume.keytab", "literal": "${{a}} ${b"}); !maps.Equal(client.Options, want) || !client.Bool("useKeyTab") {
			t.Errorf("%s: options %q, want %q", name, client.Options, want)
		}
	}
	if file, err := jaas.Load(nil); file != nil || err != nil {
		t.Errorf("without the property: %v, %v", file, err)
	}
	for _, name := range []string{path + ".missing", os.DevNull, "ftp://localhost/jaas.conf"} {
		if _, err := jaas.Load(jaas.Properties{jaas.FileProperty: name}); err == nil {
			t.Errorf("%s was loaded", name)
		}
	}
}

// Any text gives entries or an error with a place, and any value survives quoting.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{loginFile, `a.B required x="\377\" y='z;`, "A{B optional;};/*", "\\", "\n\r\xff"} {
		f.Add(seed)
	}
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	placed := regexp.MustCompile(`^(f:\d+:\d+|at (line \d+, )?character \d+): `)
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 1<<16 {
			t.Skip("longer than 64 KiB: slow to parse, and no new syntax")
		}
		_, valueErr := jaas.Parse(text)
		_, fileErr := jaas.ParseFile("f", text, jaas.Properties{"keys": "${keys}"})
		for _, err := range []error{valueErr, fileErr} {
			if err != nil && !placed.MatchString(err.Error()) {
				t.Errorf("an error without a place: %v", err)
			}
		}
		if e, err := jaas.Parse(`B required password="` + quote(text) + `";`); err != nil || e.Options["password"] != text {
			t.Errorf("%q came back as %q, %v", text, e.Options["password"], err)
		}
	})
}
