package topologies_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/internal/redact"
)

func TestTextHidesSecretsAndLeavesAdviceAlone(t *testing.T) {
	redact.Remember("a/remembered one")
	redact.Remember("short")
	for text, want := range map[string]string{
		`Post "https://t0ken@host/x?a=b&access_token=s&sig=s": EOF`:     `Post "https://***@host/x?a=b&access_token=***&sig=***": EOF`,
		`parse "http://user:s s@host/": invalid`:                        `parse "http://***@host/": invalid`,
		`"user:s@host:9092": want host:port`:                            `"***@host:9092": want host:port`,
		`unknown flag in -Djavax.net.ssl.keyStorePassword=s`:            `unknown flag in -Djavax.net.ssl.keyStorePassword=***`,
		`"M required username=\"u\" password=\"s s\";" is wrong`:        `"M required username=\"u\" password=***;" is wrong`,
		`jdbc:oracle:thin:scott/s@db:1521:x`:                            `jdbc:oracle:thin:scott/***@db:1521:x`,
		`user_bob="s \" s" password='open s`:                            `user_bob=*** password=***`,
		`refused Authorization: Basic czpz, sorry`:                      `refused Authorization: Basic ***, sorry`,
		"-----BEGIN PRIVATE KEY-----\nAb+/\n-----END":                   "-----BEGIN PRIVATE KEY-----***-----END",
		"GET /a%2Fremembered%20one: a/remembered one is short":          "GET /***: *** is short",
		`http://h/?password=a,b;c)&token_id=s&jwt=s&pw=s&page=1`:        `http://h/?password=***&token_id=***&jwt=***&pw=***&page=1`,
		`http://h/?token\=s&key={s s}&secret=${env:X:-s}\u0026`:         `http://h/?token\=***&key=***&secret=***`,
		`jdbc:sqlserver://h;password={s;s}} s};user=u`:                  `jdbc:sqlserver://h;password=***;user=u`,
		`{"a": 1, "password": "s\"s", "b": {"api_key":"s"}}`:            `{"a": 1, "password": ***, "b": {"api_key":***}}`,
		`t = "{\"token\":\"s\"}" or {secret: s s, port: 1}`:             `t = "{\"token\":***}" or {secret: ***, port: 1}`,
		`Get "https://h/bot12:AAHdqTcvCH1vGWJxfSeofS/send?a=1": EOF`:    `Get "https://h/***/send?a=1": EOF`,
		`https://h/0123456789abcdef0123456789abcdef/a.conf`:             `https://h/***/a.conf`,
		`https://h/lake/events-2027-01-08-000017.parquet`:               "",
		`reach http://h/9f86d081884c7d659a2feaa0c55ad015: refused`:      `reach http://h/***: refused`,
		`"h:9200/9f86d081884c7d659a2feaa0c55ad015", zk:2181/kafka`:      `"h:9200/***", zk:2181/kafka`,
		`${env:TOKEN} is unset, ssl.key.password: wrong; ?key=${env:X}`: "",
		`needs username="…" and password="…", or password=${env:X}`:     "",
		`ssl.key.password: wrong password; set token.endpoint.url=x`:    "",
		`User:alice@EXAMPLE.COM: denied; abfs://data@host/x`:            "",
		`http://host/webhdfs/v1/a?op=OPEN&user.name=u`:                  "",
	} {
		if want == "" {
			want = text
		}
		if got := redact.Text(text); got != want {
			t.Errorf("Text(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestASourceLineIsShownUpToItsSecret(t *testing.T) {
	for text, want := range map[string]string{
		"a.password = x\\\n  y\nb = 1":                                            "a.password = ***\n  ***\nb = 1",
		"# a.pasword x\np = 1\nb.token = ${p}":                                    "# a.pasword ***\np = ***\nb.token = ***",
		"k: {port: 1, \"apiKey\": x}":                                             "k: {port: 1, \"apiKey\": ***",
		"k:\n  jaas: |\n    x\n\n      y\n  port: 1":                              "k:\n  jaas: ***\n    ***\n\n      ***\n  port: 1",
		"k.endpoint = https://h:1/hooks/s3cr3t?q=1\nk.endpoint = http://h/":       "k.endpoint = https://h:1/***\nk.endpoint = http://h/",
		"k: {endpoint: https://h/s3cr3t, a: 'http\\://h?s', b: http://h/s}":       "k: {endpoint: https://h/***, a: 'http\\://h?***', b: http://h/***}",
		"endpoint:\n  https://h/${env:X}/s3cr3t\npath: hdfs://h/logs":             "endpoint:\n  https://h/***\npath: hdfs://h/logs",
		"k.endpoint = h:1/s3cr3t\nendpoint: htps://h/s3cr3t\nhostNames=http:/h/s": "k.endpoint = h:1/***\nendpoint: htps://h/***\nhostNames=http:/h/***",
		"endpoint = http://h:1\nendpoint = h:1":                                   "endpoint = http://h:1\nendpoint = h:1",
		"command = curl -u a:x\nkeystore = /etc/k.jks":                            "command = curl -u ***\nkeystore = /etc/k.jks",
	} {
		s := redact.NewSource(strings.Split(text, "\n"))
		var lines []string
		for n := range s.Len() {
			lines = append(lines, s.Line(n+1))
		}
		if got := strings.Join(lines, "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
