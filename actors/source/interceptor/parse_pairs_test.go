package interceptor_test

import (
	"strings"
	"testing"
)

func TestParseReadsLogfmt(t *testing.T) {
	checkParsed(t, []string{"format", "logfmt", "types.http.took", "float", "types.version", "string"},
		`time="2024-03-05 10:00:00" msg=42 n=1 q="1" ok=true http.took=2 version=1.10 url=/a?b=c e= s="" debug`,
		`{"time":"2024-03-05T10:00:00Z","msg":"42","n":1,"q":"1","ok":true,"http.took":2.0,"version":"1.10","url":"/a?b=c","e":null,"s":"","debug":true}`,
		`a="x\"y\\ \n\u00e9\ud83d\ude00\x1b\xff" b="C:\dir"`, `{"a":"x\"y\\ \né😀\u001B\\xFF","b":"C:\\dir"}`,
		`tag=a n=1 tag="b c"`, `{"tag":["a","b c"],"n":1}`,
		`time=0.25 ts=12345`, `{"time":0.25,"ts":12345}`,
		`Starting server port=80`, "the line does not begin with key=value",
		`a=1 b="open`, "column 7: the quote is not closed",
		`a="x"y`, "column 6: expected a space after the quote",
		"a=1\n\tat a.B.c(B.java:1)", "column 4: another line follows",
		`error=open /etc/x: denied`, "column 12: expected key=value",
		strings.Repeat("a=1 ", 1001), "the line has more than 1000 keys")
}

func TestParseReadsCSV(t *testing.T) {
	checkParsed(t, []string{"format", "csv", "columns", "id,Full Name,geo.zip,time"},
		"\ufeffID, Full Name,\"geo.zip\",time\r", "dropped",
		"1,\"Doe, \"\"J\"\"\nJr\",01234,2024-03-05 10:00\r", `{"id":1,"Full Name":"Doe, \"J\"\nJr","geo":{"zip":"01234"},"time":"2024-03-05T10:00:00Z"}`,
		`2, "a,b",-,01/02/2024,,`, `{"id":2,"Full Name":"a,b","time":"01/02/2024"}`,
		"id,full_name,geo.zip,time,", "dropped",
		"3, a , 4 ,", `{"id":3,"Full Name":" a ","geo":{"zip":4}}`,
		"1;a;b;c", `the values seem to be separated by ";", not ","; set delimiter`,
		"1,a,b,c,d", `expected 4 values separated by ",", found 5`,
		`1,"a"b`, `value 2: expected "," after the closing quote`,
		"1,a,b,c\n2,a,b,c", "the body has more than one record",
		",,,", "dropped",
		"", "dropped",
		"time,id,geo.zip,Full Name", unsureHeader)
	checkParsed(t, []string{"format", "csv", "columns", "a b c", "delimiter", "tab", "header", "X\tY y\tZ"}, "X\tY y\tZ", "dropped", "1,5\t\tx", `{"a":"1,5","c":"x"}`)
}

func TestParseDropsTheStatedHeaderWhateverItsOrder(t *testing.T) {
	checkParsed(t, []string{"format", "csv", "columns", "a,b", "header", "b,a"}, "b,a", "dropped", "1,2", `{"a":1,"b":2}`)
}

func TestParseReadsJSONAndKeepsTheLinesBetween(t *testing.T) {
	checkParsed(t, []string{"format", "json", "types.took", "float", "types.user.id", "string", "timeZone", "UTC"},
		` {"user.id":12345678901234567890, "took":"2","time":1709632800123,"o":{"ts":1}} `,
		`{"user.id":"12345678901234567890", "took":2.0,"time":"2024-03-05T10:00:00.123Z","o":{"ts":1}}`,
		`{"user":{"id":7},"took":null,"ts":"12"}`, `{"user":{"id":"7"},"took":null,"ts":"12"}`,
		`panic: boom`, "the line is not a JSON object",
		`[1]`, "the line is not a JSON object")
}
