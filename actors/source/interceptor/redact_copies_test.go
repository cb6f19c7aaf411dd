package interceptor_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

var secretPart = regexp.MustCompile(`«[^»]*»`)

// checkMasks sends each event, in which «…» marks what must be masked.
func checkMasks(t *testing.T, one interceptor.Interceptor, events ...string) {
	t.Helper()
	for _, event := range events {
		want := texts(batchOf(secretPart.ReplaceAllString(event, "***")))
		check(t, intercept(t, one, batchOf(strings.NewReplacer("«", "", "»", "").Replace(event))), want...)
	}
}

// redactAfter sends a line through an interceptor and then through redact with fields.
func redactAfter(t *testing.T, first []string, fields, line string) (passed, codes []string) {
	t.Helper()
	properties := map[string]string{
		"interceptors": "a b", "interceptors.a.type": first[0], "interceptors.b.type": "redact", "interceptors.b.fields": fields,
	}
	for i := 1; i < len(first); i += 2 {
		properties["interceptors.a."+first[i]] = first[i+1]
	}
	dead := new(deadLetters)
	chain, err := interceptor.Chain(topologies.SettingsOf(kinds.Source, "seq", properties), interceptor.Env{DeadLetters: dead})
	if err != nil {
		t.Fatal(err)
	}
	batch := bodies(line)
	intercept(t, chain[0], batch)
	return intercept(t, chain[1], batch), dead.codes()
}

func TestRedactRejectsALineThatParseCouldNotRead(t *testing.T) {
	passed, codes := redactAfter(t, []string{"parse", "format", "json"}, "password", `INFO {"password":"hunter2"}`)
	check(t, passed)
	check(t, codes, "unparsed_line")

	one, dead := newRejecting(t, "redact", "fields", "pin")
	check(t, intercept(t, one, batchOf(`{"message":"7","_parse_error":"x"}`, `parseError=true|{"text":"7"}`)))
	check(t, dead.codes(), "unparsed_line", "unparsed_line")

	one, _ = newRejecting(t, "redact", "find", "email")
	checkMasks(t, one, `parseError=true|{"message":"«a@b.cn»","_parse_error":"x"}`)
}

func TestRedactMasksWhatEarlierInterceptorsCopied(t *testing.T) {
	grok := []string{"parse", "format", "grok", "pattern", `code %{WORD:pin} n=%{INT:n}`}
	nginx := []string{"parse", "format", "nginx", "pattern", `"$request" $status`}
	for _, c := range []struct {
		first              []string
		fields, line, want string
	}{
		{grok, "pin", "10.0.0.1 code 0 n=10", `|{"pin":"***","n":10,"_line":"10.0.0.1 code *** n=10"}`},
		{[]string{"parse", "format", "grok", "pattern", `code %{INT:pin:int}`}, "pin", "a code 0042", `|{"pin":"***","_line":"***"}`},
		{nginx, "path", `"GET /r?c=7 HTTP/1.1" 200`, `|{"request":"GET *** HTTP/1.1","method":"GET","path":"***","protocol":"HTTP/1.1","status":200}`},
		{nginx, "path", `"GET / HTTP/1.1" 200`, `|{"request":"GET *** HTTP/1.1","method":"GET","path":"***","protocol":"HTTP/1.1","status":200}`},
		{nginx, "request", `"GET /r?c=7 HTTP/1.1" 200`, `|{"request":"***","method":"GET","path":"***","protocol":"HTTP/1.1","status":200}`},
		{[]string{"json", "headers.a", "pin", "headers.b", "n"}, "pin", `{"pin":0,"n":0}`, `a=***;b=0;|{"pin":"***","n":0}`},
		{[]string{"json", "headers.a", "card"}, "card", `{"card":{"cvv":123}}`, `a={"cvv":"***"};|{"card":"***"}`},
		{[]string{"expr", "headers.a", `"p-" + json.pin`}, "pin", `{"pin":"7"}`, `a=p-***;|{"pin":"***"}`},
		{[]string{"regex_extractor", "regex", `(\d)`, "serializers", "s", "serializers.s.name", "a"}, "pin", `{"pin":7}`, `a=***;|{"pin":"***"}`},
	} {
		passed, _ := redactAfter(t, c.first, c.fields, c.line)
		check(t, passed, c.want)
	}
}

func TestRedactMasksAHiddenValueWhereverItRecurs(t *testing.T) {
	one, _ := newRejecting(t, "redact", "fields", "password user", "headers", "Token")
	checkMasks(t, one,
		`h=x«hunter2!x»y|{"before":["is «hunter2!x»."],"password":"«hunter2!x»","«hunter2!x»":1}`,
		`{"password":"«a b&c/é»","url":"/?p=«a+b%26c%2f%C3%A9»&q=«a%2520b%2526c%252F%25C3%25A9»","e":"«a b\u0026c\/\u00e9»","h":"«a b&amp;c/é»"}`,
		`{"password":"«/a%20bc»","decoded":"«/a bc»"}`,
		`{"password":"«x\"y\\nz»","log":"{\"p\":\"«x\\\"y\\\\nz»\"}","error":"bad input: \"«x\\\"y\\\\nz»\""}`,
		`{"log":"{\"password\":\"«hunter2»\"}","m":"got «hunter2»"}`,
		`{"password":"«[1, 2]»","same":"«[1, 2]»"}`,
		`{"user":"«ann»","m":"«ann» planned, «ann»'s"}`,
		`token=«abcd-1234»|{"m":"«abcd-1234»"}`,
	)
	check(t, intercept(t, one, bodies(`{"user":{"ids":[123456],"name":"Ann Lee","on":true},"id":123456,"m":"Ann Lee: true"}`)),
		`|{"user":"***","id":"***","m":"***: true"}`)
}

func TestRedactMasksAllOfACopyThatHoldsAMatch(t *testing.T) {
	one, _ := newRejecting(t, "redact", "fields", "login", "find", "email")
	checkMasks(t, one, `{"login":"«a@b.cn:hunter2»","m":"as «a@b.cn:hunter2»"}`)
}

func TestRedactTakesNoCoincidenceForACopy(t *testing.T) {
	one, _ := newRejecting(t, "redact", "fields", "pin password")
	checkMasks(t, one,
		`offset=0;retries=0|{"pin":"«0»","0":0,"n":[0,10],"s":"0","m":"0 of 10"}`,
		`offset=2024|{"pin":"«2024»","year":2024,"at":"2024-03-05","id":"a2024"}`,
		`{"password":"«password»","password_age":3}`,
		`{"password":"«»","m":"text"}`,
	)
}

func TestRedactFindsANamedFieldInText(t *testing.T) {
	one, _ := newRejecting(t, "redact", "fields", "password user.name")
	for _, text := range []string{
		`login password=«a&b,c» user=ann`,
		`GET /?PASSWORD=«a1»&next=/ and u[password]=«b2» and ?to=%2F%3Fpassword%3D«c3»%26x%3D1`,
		`password = \"«a b»\" and 'password'=>'«it's»', done`,
		`Password: «my secret»\nnext line`,
		`INFO {\"password\":«7»,\"user\":{\"name\":\"«Ann»\"},\"password\":\"«cut off»`,
		`INFO {\"password\":\"«a\\\" b\"}»`,
		`INFO {\"password\":«{\"old\":1}}»`,
		`<password>«a<b»</password> user.name=«Bob» name=host`,
		`xpassword=1 password= next=2 password::new the password is wrong`,
	} {
		checkMasks(t, one, `{"m":"`+text+`"}`)
	}
}

func TestRedactSearchesHeaders(t *testing.T) {
	one, _ := newRejecting(t, "redact", "find", everything, "fields", "password id", "headers", "auth", "exceptHeaders", "host")
	checkMasks(t, one,
		`user.email=«a@b.cn»;resource.tags=["«a\u0040b.cn»"];db.password=«x»;Auth=«y»;topic=«a@b.cn»|{}`,
		`sluice.record.header.0.to=«a@b.cn»;sluice.record.header.1.auth=«x»;sluice.record.header.2.offset=«13812345678»|{}`,
		`sluice.record.header.0a.auth=renamed;renamed=«x»|{}`,
		`offset=13812345678;byteoffset=13812345678;topic=from-10.0.0.1;host=10.0.0.1;key=k;id=7|{}`,
		`id=41111111-1111-1111-8111-11111111111a;traceparent=00-ab4111111111111111cdef0123456abc-01|{}`,
	)
}

func TestRedactKeepsKeysApart(t *testing.T) {
	const copied = `key=ann-lee;offset=0|{"user":"ann-lee"}`
	one, dead := newRejecting(t, "redact", "find", "email", "fields", "user")
	check(t, intercept(t, one, batchOf("key=a@b.cn|{}", "sluice.record.key=a@b.cn|{}", copied, "key="+schemaID+avroDatum+"|{}")))
	check(t, dead.codes(), "masked_key", "masked_key", "masked_key", "not_text")

	hash := []string{"find", "email", "fields", "user", "mode", "hash", "hash.secret", "0123456789abcdef"}
	one, dead = newRejecting(t, "redact", hash...)
	got := intercept(t, one, batchOf(`key=a@b.cn|{"user":"a@b.cn"}`, "key=a@b.cn|", "key=A@b.cn|", copied))
	check(t, dead.codes(), "masked_key")
	if len(got) != 3 || !strings.HasPrefix(got[0], got[1]) || got[1] == got[2] || strings.Contains(fmt.Sprint(got), "@") {
		t.Errorf("got %q, want one hash for a record and its tombstone, and another for the other key", got)
	}

	one, _ = newRejecting(t, "redact", append(hash, "headers", "key")...)
	got = intercept(t, one, batchOf(copied, "key=ann-lee;offset=0|"))
	if len(got) != 2 || !strings.HasPrefix(got[0], got[1]) || strings.Contains(fmt.Sprint(got), "ann") {
		t.Errorf("got %q, want one hash for a record and its tombstone", got)
	}
}

func TestRedactMasksHeadersBesideATypedBodyThatLacksThem(t *testing.T) {
	one, dead := newRejecting(t, "redact", "headers", "to")
	checkMasks(t, one, "to=«bob@example.org»|"+schemaID+avroDatum)
	check(t, intercept(t, one, batchOf("to=ann@example.org|"+schemaID+avroDatum)))
	check(t, dead.codes(), "not_text")
}

func TestRedactFindsTheCopiesOfManyValues(t *testing.T) {
	var in, want []string
	for n := range 20_000 {
		in = append(in, fmt.Sprintf(`{"user":"name%d","m":"by name%[1]d"}`, n))
		want = append(want, `{"user":"***","m":"by ***"}`)
	}
	one, _ := newRejecting(t, "redact", "fields", "user")
	got := intercept(t, one, bodies("["+strings.Join(in, ",")+"]"))
	if len(got) != 1 || got[0] != "|["+strings.Join(want, ",")+"]" {
		t.Errorf("got %.200q", got)
	}
}

// Whatever a value holds, its copies are gone and the JSON is still valid.
func FuzzRedactMasksCopies(f *testing.F) {
	for _, seed := range []string{"", `\`, `"`, "%", "a+b c", `\u00`, "é&amp;", "%25", `\x41`, "!pin=", "\n"} {
		f.Add(seed, seed)
	}
	one, _ := newRejecting(f, "redact", "fields", "pin")
	f.Fuzz(func(t *testing.T, within, around string) {
		if strings.Contains(around, "hid") {
			t.Skip("not one of the planted values")
		}
		secret := strings.ToValidUTF8("hidden"+within+"-hidden", "?")
		quoted, _ := json.Marshal([]string{secret})
		body, _ := json.Marshal(map[string]string{
			"pin": secret, "text": around + " " + secret + " " + around, "json": string(quoted), "url": url.QueryEscape(secret),
		})
		batch := bodies(string(body))
		if intercept(t, one, batch); strings.Contains(string(batch.Body(0)), "hidden") || !json.Valid(batch.Body(0)) {
			t.Errorf("%s became %s", body, batch.Body(0))
		}
	})
}
