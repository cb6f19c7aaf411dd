package interceptor_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const everything = "email card phone ipv4 ipv6"

// In these texts «…» marks what must be masked.
func TestRedactFindsPersonalData(t *testing.T) {
	one, _ := newRejecting(t, "redact", "find", everything)
	for _, text := range []string{
		`to <«Bob.O'Neil+x@mail.example.co.uk»>, '«josé@bücher.de»'. /?u=«bob%40example.com»&x 邮箱«a@b.cn»是`,
		`root@localhost lodash@4.17.21 @example.com a@ @@ %40%40`,
		`«4111111111111111» «4111 1111 1111 1111» 12 cc«5500-0000-0000-0004»; «3782 822463 10005»; «2223003122003222»`,
		"«4111\u00a01111\u00a01111\u00a01111» «5500\u202f0000\u20110000\u30000004» «+33\u00a01\u00a023\u00a045\u00a067\u00a089», «(415)\u00a0555\u20112671»\u00a0",
		`{"cc":"«4111\u00a01111\u00a01111\u00a01111»","n":"4111é1111é1111é1111"}`,
		`4111111111111112 1700000000004 2023111422132008 94111111111111111111`,
		`«+1 (415) 555-2671», «(415) 555-2671», «415.555.2671», «+8613812345678», «13812345678», («138-1234-5678»), «020 7946 0958», «010-12345678»`,
		`1700000000 2023-11-14 22:13:20.123 +0800 200 1234, 01-02-2023 10:00, a13812345678f, 4155552671`,
		`«10.0.0.1»:80 /«192.168.001.255». 256.1.1.1 1.2.3`,
		`[«2001:db8::1»]:443 src:«fe80::1»%eth0 «::1». «::ffff:10.0.0.1» /«0:0:0:0:0:0:0:1»:8080 «2001:db8::2»: up`,
		`12:34:56 00:1a:2b:3c:4d:5e std::vector Foo::add :: a::b`,
		`{"to":"x\n«bob\u0040example.com»\n","«a@b.cn»":["«4111\u00201111 1111 1111»"],"f":0.4111111111111111}`,
		`{"log":"{\"to\":\"«bob\\u0040example.com»\"}"}`,
		`cut off: {"to":"«\u0062ob@example.com»\ud83d\ude00«10.0.0.1»`,
	} {
		want := text
		for strings.Contains(want, "«") {
			want = want[:strings.Index(want, "«")] + "***" + want[strings.Index(want, "»")+len("»"):]
		}
		check(t, intercept(t, one, bodies(strings.NewReplacer("«", "", "»", "").Replace(text))), "|"+want)
	}
}

func TestRedactKeepsJSONValid(t *testing.T) {
	one, _ := newRejecting(t, "redact", "find", "card", "fields", "pin;password，user.name, x.y")
	for in, want := range map[string]string{
		`{"Pass\u0077ord" : "a\"b", "x":{"password":{"k":[1]},"password":null}}`: `{"Pass\u0077ord" : "***", "x":{"password":"***","password":null}}`,
		`[{"user":[{"name":1}],"name":"n","user.name":true,"xpassword":""}]`:     `[{"user":[{"name":"***"}],"name":"n","user.name":"***","xpassword":""}]`,
		`{"cc":4111111111111111.0}`:                                  `{"cc":"***"}`,
		`{"cc":4111111111111111,"l":"[4111111111111111]"}`:           `{"cc":"***","l":"[\"***\"]"}`,
		`{"log":"{\"password\":7,\"in\":\"{\\\"password\\\":8}\"}"}`: `{"log":"{\"password\":\"***\",\"in\":\"{\\\"password\\\":\\\"***\\\"}\"}"}`,
		`{"deep":"` + strings.Repeat(`\`, 512) + `"}`:                `{"deep":"***"}`,
	} {
		check(t, intercept(t, one, bodies(in)), "|"+want)
	}
}

func TestRedactLetsNoUnparsedFieldsPass(t *testing.T) {
	const truncated = `{"to":"a@b.cn","password":"hun`
	one, dead := newRejecting(t, "redact", "find", "email", "fields", "password")
	check(t, intercept(t, one, bodies(truncated)))
	check(t, *dead, "invalid_json: the body is not a JSON object or array, so its fields cannot be redacted: |"+truncated)
	check(t, intercept(t, newOne(t, false, "redact", "fields", "password"), bodies(truncated)))
	one, _ = newRejecting(t, "redact", "find", "email", "fields", "password", "onInvalid", "keep", "mask", "X")
	check(t, intercept(t, one, bodies(truncated)), `|{"to":"X","password":"X`)
}

func TestRedactBoundsItsMatches(t *testing.T) {
	many := strings.Repeat("a@b.cn ", 100_001)
	one, dead := newRejecting(t, "redact", "find", "email")
	if check(t, intercept(t, one, bodies(many, "a@b.cn")), "|***"); len(*dead) != 1 {
		t.Errorf("%d dead letters, want 1", len(*dead))
	}
	one, _ = newRejecting(t, "redact", "find", "email", "onInvalid", "keep")
	check(t, intercept(t, one, bodies(many)), "|***")
}

func TestRedactHashesEverySpellingAlike(t *testing.T) {
	const key = "0123456789abcdef"
	sum := func(value string) string {
		mac := hmac.New(sha256.New, []byte(key))
		mac.Write([]byte(value))
		return fmt.Sprintf("%x", mac.Sum(nil)[:16])
	}
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("\ufeff"+key+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for property, value := range map[string]string{"hash.secret": key, "hash.keyFile": file} {
		one, _ := newRejecting(t, "redact", "find", everything, "fields", "id", "headers", "user", "mode", "hash", property, value)
		check(t, intercept(t, one, batchOf(`user=é|{"id":"\u00e9","t":"Bob%40X.cn, 4111-1111-1111-1111, 2001:DB8:0::1"}`)),
			fmt.Sprintf(`user=%[1]s;|{"id":"%[1]s","t":"%s, %s, %s"}`, sum("é"), sum("bob@x.cn"), sum("4111111111111111"), sum("2001:db8::1")))
	}
}

func TestRedactRefusesSettingsThatWouldLeak(t *testing.T) {
	checkRefused(t, "nothing to redact", "redact")
	checkRefused(t, `"mail" is none of`, "redact", "find", "mail")
	checkRefused(t, "is not a field name", "redact", "fields", "users[*].name")
	checkRefused(t, "no such property", "redact", "find", "email", "field", "password")
	checkRefused(t, "not resolved", "redact", "fields", "${env:FIELDS}")
	checkRefused(t, "U+200B", "redact", "headers", "user\u200b")
	checkRefused(t, "JSON stays valid", "redact", "find", "email", "mask", `"`)
	checkRefused(t, "needs mode = hash", "redact", "find", "email", "hash.secret", "x")
	hash := []string{"find", "email", "mode", "hash"}
	checkRefused(t, "needs a key", "redact", hash...)
	checkRefused(t, "shorter than 16 bytes", "redact", append(hash, "hash.secret", "short")...)
	checkRefused(t, "not resolved", "redact", append(hash, "hash.secret", "${env:REDACTION_KEY}")...)
	checkRefused(t, "no such file", "redact", append(hash, "hash.keyFile", filepath.Join(t.TempDir(), "none"))...)
	checkRefused(t, "not a regular file", "redact", append(hash, "hash.keyFile", t.TempDir())...)
}

// Whatever surrounds them, and however often they are encoded, an address and a named field
// are gone and the JSON is still valid.
func FuzzRedactHidesAndKeepsJSONValid(f *testing.F) {
	for _, seed := range []string{"", `\`, `{"a":13812345678}`, "[4111111111111111]", `\u00`, "é+1 (", "::1", `\\\"`} {
		f.Add(seed, seed, uint8(len(seed)))
	}
	one, _ := newRejecting(f, "redact", "find", everything, "fields", "pin")
	f.Fuzz(func(t *testing.T, before, after string, levels uint8) {
		if strings.Contains(before+after, "hidden") {
			t.Skip("not one of the planted values")
		}
		var value any = map[string]any{"text": before + " hidden@example.com " + after, "pin": []string{"hidden"}, "x": before}
		var body []byte
		for range 1 + levels%3 {
			body, _ = json.Marshal(value)
			value = []string{string(body)}
		}
		batch := bodies(string(body), before)
		if intercept(t, one, batch); strings.Contains(string(batch.Body(0)), "hidden") {
			t.Errorf("%s became %s", body, batch.Body(0))
		}
		for i := range batch.Len() {
			if len(batch.Body(i)) > 0 && !json.Valid([]byte(strings.TrimPrefix(string(batch.Body(i)), "\ufeff"))) {
				t.Errorf("invalid JSON: %s", batch.Body(i))
			}
		}
	})
}

func BenchmarkRedact(b *testing.B) {
	benchmarkWorkloads(b, "redact", thousand(appLog), map[string][]string{
		"find":        {"find", everything},
		"hash-fields": {"fields", "uid mid", "mode", "hash", "hash.secret", "0123456789abcdef"},
	})
}

func TestRedactTakesTheQuotedNamesOfFieldPaths(t *testing.T) {
	one := newOne(t, false, "redact", "fields", `['user.name'] $["@key"]`)
	check(t, intercept(t, one, bodies(`{"user.name":"a","@key":1,"name":"b"}`)), `|{"user.name":"***","@key":"***","name":"b"}`)
}

func TestRedactFindsAFieldThatIsPartOfADottedName(t *testing.T) {
	one := newOne(t, false, "redact", "fields", "user")
	check(t, intercept(t, one, bodies(`{"user.email":"a","x.user.id":1,"users.n":2}`)), `|{"user.email":"***","x.user.id":"***","users.n":2}`)
}
