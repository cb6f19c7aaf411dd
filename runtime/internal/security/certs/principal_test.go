package certs

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
)

func attr(oid asn1.ObjectIdentifier, tag int, value string) pkix.AttributeTypeAndValue {
	return pkix.AttributeTypeAndValue{Type: oid, Value: asn1.RawValue{Tag: tag, Bytes: []byte(value)}}
}

func TestSubjectsReadAsInJava(t *testing.T) {
	x520 := func(n int, value string) pkix.AttributeTypeAndValue {
		return attr(asn1.ObjectIdentifier{2, 5, 4, n}, asn1.TagUTF8String, value)
	}
	cn := asn1.ObjectIdentifier{2, 5, 4, 3}
	for want, name := range map[string]pkix.RDNSequence{
		"CN=alice,OU=b,OU=a,O=Shop,C=DE":   {{x520(6, "DE")}, {x520(10, "Shop")}, {x520(11, "a")}, {x520(11, "b")}, {x520(3, "alice")}},
		"O=Shop,CN=alice":                  {{x520(3, "alice")}, {x520(10, "Shop")}},
		"CN=a+OU=b":                        {{x520(3, "a"), x520(11, "b")}},
		`CN=a\,O\=b\+\<\>\#\;\"\\\00ü`:     {{x520(3, "a,O=b+<>#;\"\\\x00ü")}},
		`CN=\ \ a b\ `:                     {{x520(3, "  a b ")}},
		"2.5.4.5=#0c0137,ST=x":             {{x520(8, "x")}, {x520(5, "7")}},
		"1.2.840.113549.1.9.1=#1603614062": {{attr(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}, asn1.TagIA5String, "a@b")}},
		"DC=org":                           {{attr(asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, asn1.TagIA5String, "org")}},
		"CN=é,CN=ü":                        {{attr(cn, asn1.TagBMPString, "\x00\xfc")}, {attr(cn, asn1.TagT61String, "\xe9")}},
		"CN=#120131":                       {{attr(cn, asn1.TagNumericString, "1")}},
	} {
		der, err := asn1.Marshal(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := distinguishedName(der); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestRulesMapSubjectsAsInKafka(t *testing.T) {
	const subject = "CN=Alice,OU=Ops,O=Shop"
	for text, want := range map[string]string{
		"DEFAULT":                             subject,
		"RULE:^CN=(.*?),.*$/$1/":              "Alice",
		"RULE:^CN=(.*?),.*$/$1/L":             "alice",
		"RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/U": "ALICE@OPS",
		"RULE:^CN=(.*),OU=Dev.*$/$1/ , RULE:^.*O=(.*)$/$1/,\n DEFAULT": "Shop",
		"RULE:CN=(\\w+)/$1/,DEFAULT":                                   subject, // a rule must match the whole subject
		"RULE:^CN=(?!root)(\\w+).*$/a\\/$1/":                           "a/Alice",
		"RULE:^CN=(\\w+).*$/$12-$4-\\$1/":                              "Alice2-$4-$1",
		"RULE:.*/x/":                                                   "xx", // Java also replaces the empty match at the end
		"RULE:^CN=Bob.*$/bob/":                                         "",
	} {
		all, err := parseRules(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got, err := all.apply(subject); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"default", "DEFAULT/L", "RULE:a", "RULE:a/b", "rule:a/b/", "RULE:(/b/", "RULE:[a-z&&[^b]]/b/", "DEFAULT,x", `RULE:\Qa.b\E/b/`, "RULE:a*+/b/", `RULE:\p{Alpha}/b/`} {
		if _, err := parseRules(text); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

func FuzzPrincipal(f *testing.F) {
	f.Add("RULE:^CN=(.*?)$/$1\\/$22/L,DEFAULT", []byte("\x30\x0c\x31\x0a\x30\x08\x06\x03\x55\x04\x03\x0c\x01a"))
	f.Fuzz(func(_ *testing.T, text string, der []byte) {
		subject, _ := distinguishedName(der)
		if all, err := parseRules(text); err == nil {
			_, _ = all.apply(subject)
		}
	})
}
