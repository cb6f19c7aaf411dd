package interceptor_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// replaceAfter is a source with an interceptor, and then search_replace.
func replaceAfter(first []string, pattern, with string) topologies.Settings {
	properties := map[string]string{
		"interceptors": "a b", "interceptors.a.type": first[0], "interceptors.b.type": "search_replace",
		"interceptors.b.searchPattern": pattern, "interceptors.b.replaceString": with,
		"selector.type": "multiplexing", "selector.header": "selected",
	}
	for i := 1; i < len(first); i += 2 {
		properties["interceptors.a."+first[i]] = first[i+1]
	}
	return topologies.SettingsOf(kinds.Source, "seq", properties)
}

func throughChain(t *testing.T, source topologies.Settings, env interceptor.Env, line string) (passed []string) {
	t.Helper()
	chain, err := interceptor.Chain(source, env)
	if err != nil {
		t.Fatal(err)
	}
	batch := bodies(line)
	for _, one := range chain {
		passed = intercept(t, one, batch)
	}
	return passed
}

func extracting(header, regex string) []string {
	return []string{"regex_extractor", "regex", regex, "serializers", "s", "serializers.s.name", header}
}

func TestSearchReplaceMasksWhatEarlierInterceptorsCopied(t *testing.T) {
	const card = `{"c":"4111222233334444","n":1}`
	fromJSON := []string{"json", "headers.c", "c", "headers.n", "n"}
	fromExpr := []string{"expr", "headers.c", `"p-" + json.c`, "headers.n", "json.n"}
	for _, c := range []struct {
		first                     []string
		pattern, with, line, want string
	}{
		{fromJSON, `\d{16}`, "XXXX", card, `c=XXXX;n=1;|{"c":"XXXX","n":1}`},
		{fromJSON, `(\d{4})\d{8}(\d{4})`, "$1****$2", card, `c=4111****4444;n=1;|{"c":"4111****4444","n":1}`},
		{fromJSON, `"c":"\d+"`, `"c":"<card>"`, card, `c=<card>;n=1;|{"c":"<card>","n":1}`},
		{fromJSON, `"c":"\d+"`, `"c":"#"`, `{"c":"1","n":1}`, `c=#;n=1;|{"c":"#","n":1}`},
		{fromJSON, `\d{16}`, "X", `{"c":"paid\nby 4111222233334444","n":1}`, "c=paid\nby X;n=1;" + `|{"c":"paid\nby X","n":1}`},
		{fromJSON, `"c":".*",`, `"c":"X",`, `{"c":"a\"b","n":1}`, `c=***;n=1;|{"c":"X","n":1}`},
		{fromExpr, `\d{16}`, "XXXX", card, `c=***;n=1;|{"c":"XXXX","n":1}`},
		{fromExpr, `"c":"\d+"`, `"c":"X"`, `{"c":"77","n":1}`, `c=***;n=1;|{"c":"X","n":1}`},
		{extracting("h", `pw=(\S+)`), `(pw=)\S+`, "$1---", "7 pw=7", "h=---;|7 pw=---"},
		{extracting("h", `(\d{6})`), `(\d{4})\d{12}`, "$1*", "4111222233334444", "h=***;|4111*"},
		{extracting("h", `(\d+)`), `\d`, "*", strings.Repeat("7", 2000), "h=" + strings.Repeat("*", 2000) + ";|" + strings.Repeat("*", 2000)},
		{extracting("h", `(INFO)`), `^\S+`, "X", "ann INFO", "h=INFO;|X INFO"},
		{extracting("h", `(INFO)`), `(\w+) \d+ (.*)`, "$2 X $1", "INFO 42 paid", "h=INFO;|paid X INFO"},
	} {
		check(t, throughChain(t, replaceAfter(c.first, c.pattern, c.with), interceptor.Env{}, c.line), c.want)
	}
}

func TestSearchReplaceLeavesAValueThatWasMovedToAHeader(t *testing.T) {
	for with, body := range map[string]string{
		"": "", "$2": "up", "- $2\t": "- up\t", "msg=$2": "msg=up", `{"msg": "$2"}`: `{"msg": "up"}`, "app $0": "app INFO up",
	} {
		source := replaceAfter(extracting("level", `^(\w+)`), `^(\w+) (.*)`, with)
		check(t, throughChain(t, source, interceptor.Env{}, "INFO up"), "level=INFO;|"+body)
	}
}

func TestSearchReplaceLeavesAHeaderThatRoutes(t *testing.T) {
	env := interceptor.Env{Routes: func(header string) bool { return header == "folder" }}
	for _, header := range []string{"selected", "folder", "timestamp", "topic"} {
		source := replaceAfter(extracting(header, `(\d+)`), `\d+`, "N")
		check(t, throughChain(t, source, env, "at 2024"), header+"=2024;|at N")
	}
}

func TestSearchReplaceRejectsAnEventWhoseKeyItWouldMask(t *testing.T) {
	dead := new(deadLetters)
	source := replaceAfter(extracting("key", `(\d+)`), `\d{4}`, "N")
	check(t, throughChain(t, source, interceptor.Env{DeadLetters: dead}, "pin 1234"))
	check(t, dead.codes(), "masked_key")
	check(t, throughChain(t, source, interceptor.Env{DeadLetters: dead}, "7 pin 1234"), "key=7;|7 pin N")

	source = source.With("interceptors.b.onInvalid", topologies.Value{Text: "keep"})
	check(t, throughChain(t, source, interceptor.Env{DeadLetters: dead}, "pin 1234"), "key=1234;|pin N")
}

func TestSearchReplaceLeavesHeadersAsFlumeDoesWithCompat(t *testing.T) {
	source := replaceAfter(extracting("h", `(\d+)`), `\d+`, "N").WithCompat(true)
	check(t, throughChain(t, source, interceptor.Env{Compat: true}, "pin 1234"), "h=1234;|pin N")
}
