package interceptor_test

import (
	"strings"
	"testing"
)

func TestExprFiltersSetsHeadersAndRewritesTheBody(t *testing.T) {
	one, dead := newRejecting(t, "expr", "filter", `not (body startsWith "#")`, "body", `upper(body)`,
		"headers.topic", `body contains "start" ? "start" : "event"`, "headers.a", `headers.b ?? "none"`, "headers.b", `headers.a`)
	check(t, intercept(t, one, batchOf("#x", "a=1;b=2|start", "b=3|y", "z")), "a=2;b=1;topic=start;|START", "a=3;topic=event;|Y", "a=none;topic=event;|Z")
	check(t, *dead)
}

func TestExprResultsBecomeText(t *testing.T) {
	const body = `{"id":9007199254740993,"big":123456789012345678901,"f":1700000000.5,"s":"<é>","l":[{"n":1},{"n":5}]}`
	for source, want := range map[string]string{
		`json.id`:                             "9007199254740993",
		`json.big`:                            "123456789012345678901",
		`json.f * 1000`:                       "1700000000500",
		`json.id > 1`:                         "true",
		`json.x?.y ?? body[2:4]`:              "id",
		`{s: json.s, l: map(json.l, .n + 1)}`: `{"l":[2,6],"s":"<é>"}`,
		`[fromPairs([["a", fromPairs([[1, 2]])]])]`:                                      `[{"a":{"1":2}}]`,
		`fromPairs(map(toPairs({id: 1}), #[0] == "id" ? ["id_text", string(#[1])] : #))`: `{"id_text":"1"}`,
		`toJSON(filter(json.l, .n > 1)) + "!"`:                                           `[{"n":5}]!`,
		`fromJSON(body).id - 1`:                                                          "9007199254740992",
		`sum(json.l, .n) + count(1..9, # > 7)`:                                           "8",
		`any(json.l, .n == 5) && all([], #)`:                                             "true",
		`reduce(1..4, #acc * #, 1)`:                                                      "24",
		`sortBy(json.l, .n, "desc")[0].n`:                                                "5",
		`let p = split(body, ","); len(p)`:                                               "6",
		`date("2023-11-14T22:13:20Z")`:                                                   "1700000000000",
		`date("2023-11-14") + duration("1h")`:                                            "1699923600000",
		`lower("A" + "B") matches "^ab$"`:                                                "true",
		`date("2023-11-14").Format("20060102")`:                                          "20231114",
	} {
		one, dead := newRejecting(t, "expr", "headers.h", source)
		check(t, append(intercept(t, one, bodies(body)), *dead...), "h="+want+";|"+body)
	}
}

func TestExprKeepsFractionsAndTheSpellingOfUntouchedNumbers(t *testing.T) {
	const body = `{"a":10.0,"b":1.10,"c":1.1,"d":12345678901234567.89,"e":12345678901234567.88,"id":18446744073709551615,"l":[2.50,2.5,1E3],"n":4}`
	for source, want := range map[string]string{
		`fromPairs(toPairs(json))`:                          body,
		`{x: json.a, y: json.l[2]}`:                         `{"x":10.0,"y":1E3}`,
		`[json.a * 2, json.n / 2, json.n * 2, int(json.a)]`: `[20.0,2.0,8,10]`,
		`json.a + 1`: `11.0`,
	} {
		one, _ := newRejecting(t, "expr", "body", source)
		check(t, intercept(t, one, bodies(body)), "|"+want)
	}
	one, _ := newRejecting(t, "expr", "headers.a", "json.a", "headers.b", "json?.b", "headers.c", "floor(json.a)")
	check(t, intercept(t, one, bodies(`{"a":10.0,"b":1.10}`)), `a=10.0;b=1.10;c=10;|{"a":10.0,"b":1.10}`)
}

func TestAFailedExpressionLeavesTheEventAsItCame(t *testing.T) {
	kv := []string{"headers.a", `"new"`, "headers.n", `body startsWith "#" ? 0 : json.n + 1`}
	in := []string{`a=old|{"n":1}`, `a=old|{"n":"x"}`, `a=old|{`, `a=old|#`}
	first, last := `a=new;n=2;|{"n":1}`, `a=new;n=0;|#`
	one, dead := newRejecting(t, "expr", kv...)
	check(t, intercept(t, one, batchOf(in...)), first, last)
	check(t, *dead,
		`expression_failed: headers.n: invalid operation: string + int, at character 34 of the expression: a=old;|{"n":"x"}`,
		`expression_failed: headers.n: invalid JSON: unexpected end of the body, at character 27 of the expression: a=old;|{`)
	one, _ = newRejecting(t, "expr", append(kv, "onError", "keep")...)
	check(t, intercept(t, one, batchOf(in...)), first, `a=old;|{"n":"x"}`, `a=old;|{`, last)
	one, _ = newRejecting(t, "expr", append(kv, "onError", "drop")...)
	check(t, intercept(t, one, batchOf(in...)), first, last)
}

func TestExprStopsAtItsLimits(t *testing.T) {
	body := `{"l":[` + strings.Repeat("1,", 999) + `1]}`
	for _, c := range []struct{ property, source, want string }{
		{"filter", `all(json.l, all(json.l, all(json.l, # == 1)))`, "maxIterations"},
		{"body", `len(map(json.l, upper(body)))`, "maxMemory"},
		{"body", `reduce(1..60, #acc + #acc, body)`, "memory"},
		{"body", `reduce(1..60, [#acc, #acc], 1)`, "maxMemory"},
		{"body", `repeat(body, 100000)`, "memory"},
		{"body", `len(1..len(body) * 1000000)`, "memory"},
		{"body", `json.missing`, "the result is nil"},
		{"body", `len(body) / 0`, "not a finite number"},
		{"filter", `json.missing`, "not true or false"},
	} {
		one, dead := newRejecting(t, "expr", c.property, c.source, "maxMemory", "1000000", "maxIterations", "5000")
		check(t, intercept(t, one, bodies(body, body)))
		if len(*dead) != 2 || !strings.Contains((*dead)[0], c.want) || (*dead)[0] != (*dead)[1] {
			t.Errorf("%s: got %.200q, want %q twice", c.source, *dead, c.want)
		}
	}
	one, dead := newRejecting(t, "expr", "filter", `all(json.l, all(json.l, all(json.l, # == 1)))`, "maxIterations", "2000000000", "timeout", "1")
	if intercept(t, one, bodies(body)); len(*dead) != 1 || !strings.Contains((*dead)[0], "(timeout)") {
		t.Errorf("got %.200q, want a timeout", *dead)
	}
}

func TestExprRefusesWhatDoesNotCompile(t *testing.T) {
	checkRefused(t, "filter: unknown name bdy, at character 9 of the expression", "expr", "filter", `true && bdy == ""`)
	checkRefused(t, "expected bool, but got string", "expr", "filter", `upper(body)`)
	checkRefused(t, "headers.h: unexpected token EOF", "expr", "headers.h", `1 +`)
	checkRefused(t, "missing closing )", "expr", "filter", `body matches "("`)
	checkRefused(t, "$env is not available", "expr", "body", `$env.json`)
	checkRefused(t, "maximum allowed nodes", "expr", "body", strings.Repeat("1+", 3000)+"1")
	checkRefused(t, "longer than 16 KiB", "expr", "body", strings.Repeat("(", 20000))
	checkRefused(t, "there is no expression", "expr")
}

func BenchmarkExpr(b *testing.B) {
	benchmarkWorkloads(b, "expr", thousand(appLog), map[string][]string{
		"substring": {"headers.topic", `body contains "start" ? "start" : "event"`},
		"json":      {"filter", `json.page.during_time > 1000`, "headers.uid", "json.common.uid"},
	})
}
