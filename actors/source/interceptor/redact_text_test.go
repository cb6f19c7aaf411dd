package interceptor_test

import (
	"encoding/json"
	"strings"
	"testing"
)

// checkMasksText is checkMasks for texts that stand in a JSON string.
func checkMasksText(t *testing.T, texts ...string) {
	t.Helper()
	one, _ := newRejecting(t, "redact", "fields", "password", "find", "card")
	for _, text := range texts {
		quoted, err := json.Marshal(text)
		if err != nil {
			t.Fatal(err)
		}
		checkMasks(t, one, `|{"m":`+string(quoted)+`}`)
	}
}

func TestRedactFindsANamedFieldInXML(t *testing.T) {
	checkMasksText(t,
		`<wsse:Password Type="a#b>c" x = 'y'>«s1»</wsse:Password ><user>ann</user>`,
		"<db.password\n  enc=no>«<![CDATA[s1]]>»</db.password> ok",
		`<password Type="t">«cut off»`,
		`<password value="«s1»"/><password nil="true"/><user>ann</user>`,
		`<add key="db.password" value="«s1»"/><add key="user" value="ann"/>`,
		`<input value="«s1»" name="password"><p>hello</p>`,
		`<entry key="password">«s1»</entry><entry key="user">ann</entry>`,
		"<name>password</name>\n<value>«s1»</value><name>user</name><value>ann</value>",
		`&lt;password a=&quot;b&quot;&gt;«s1»&lt;/password&gt; pin`,
	)
}

func TestRedactSeesThroughTerminalColours(t *testing.T) {
	checkMasksText(t,
		"\x1b[3mpassword\x1b[0m\x1b[2m=\x1b[0m«s1» user=ann",
		"\x1b[36mpassword\x1b[0m=\x1b[1;31m«a+b»\x1b[0m",
		"\x1b[01;31m\x1b[Kpass\x1b[m\x1b[Kword=«a\x1b[0mb» ok",
		"#033[36mpassword#033[0m=«s1» and \\x1b[36mpassword\\x1b[0m=«s2»",
		"\x1b[1m«4111 1111 \x1b[0m1111 1111»",
		"password\x1b[0m=«hunter2» is \x1b[1m«hunter2»\x1b[0m",
	)
}

func TestRedactFindsAValueOnTheNextLine(t *testing.T) {
	checkMasksText(t,
		"password:\n  «my secret»\nuser: ann",
		"Password: \r\n«my secret»\r\nok",
		"db:\n  password: |-\n    «one\n    two»\n  user: ann",
		"password:\n  «- a\n  - b»\nuser: ann",
		"password = \\\n  «s1»\nuser=ann",
		"\"password\":\n  \"«s1»\",\n  \"user\": \"ann\"",
		"password:\nuser: ann\npassword=\ndb.user=ann\npassword:\n",
	)
}

func TestRedactFindsAFieldWhoseNameIsData(t *testing.T) {
	checkMasksText(t,
		`run --password «s1» --db-password "«a b»" -password «s2» --user ann`,
		"run --password \\\n  «s1» x",
		`args ['--password', '«s1»', 'x']`,
		`name="password" value="«s1»" name="user" value="ann"`,
		`Param(key=db.password, value=«s1», n=1)`,
		"- name: password\n  value: «s1»\n- name: user\n  value: ann",
		`password => «s1» and password -> «s2» ok`,
	)
	one, _ := newRejecting(t, "redact", "fields", "password")
	checkMasks(t, one,
		`{"args":["--password","«s1»","x"],"last":["--password"],"next":["y"],"words":["password","z"]}`,
		`[{"name":"password","type":"t","value":"«s1»"},{"name":"password"},{"value":"v"},{"key":"user","value":"ann"}]`,
	)
}

func TestRedactLeavesProseThatMentionsAField(t *testing.T) {
	checkMasksText(t,
		"wrong password for ann",
		"reset-password page for ann - password expired",
		"the password\nis wrong",
		"bad password, value: 3",
		"run --password --verbose --password-file f",
		"if a <password and b> c, password->next",
		"\x1b[31mwrong password\x1b[0m for ann [0m",
	)
}

// Whatever marks a string holds, the JSON stays valid.
func FuzzRedactFindsFieldsInText(f *testing.F) {
	for _, seed := range []string{"<pin a='", "<a name=pin value=", "--pin", "--pin \\", "pin:|\n", "\x1b[m", "pin\x1b[m=%3Cpin%3Ex", " ->"} {
		f.Add(seed)
	}
	one, _ := newRejecting(f, "redact", "fields", "pin", "find", everything)
	f.Fuzz(func(t *testing.T, text string) {
		body, _ := json.Marshal([]string{text, strings.Repeat(text, 2)})
		batch := bodies(string(body))
		if intercept(t, one, batch); batch.Len() != 1 || !json.Valid(batch.Body(0)) {
			t.Errorf("%s became %q", body, texts(batch))
		}
	})
}
