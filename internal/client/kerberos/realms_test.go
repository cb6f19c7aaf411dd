package kerberos

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
)

func parsedConf(t *testing.T, text string) krb5Conf {
	t.Helper()
	conf := krb5Conf{profile: profile{}}
	if err := conf.parse("krb5.conf", text, nil); err != nil {
		t.Fatal(err)
	}
	return conf
}

func transited(list string) messages.TransitedEncoding {
	return messages.TransitedEncoding{TRType: 1, Contents: []byte(list)}
}

func TestTransitedRealmsAreExpanded(t *testing.T) {
	for encoded, want := range map[string]string{
		"TEST,CORP.,EU.,LAB.TEST,A.": "A.LAB.TEST CORP.TEST EU.CORP.TEST LAB.TEST TEST",
		"/T,/CORP,/EU, /T/LAB":       "/T /T/CORP /T/CORP/EU /T/LAB",
		",":                          "A.EU.TEST B.US.TEST EU.TEST TEST US.TEST",
		",TEST":                      "A.EU.TEST EU.TEST TEST",
		"TEST,":                      "B.US.TEST TEST US.TEST",
		"X,,C.B.A.":                  "A.X B.A.X C.B.A.X X",
		`A\,B,C\.,D\\`:               `A,B C. D\`,
		"TEST\x00":                   "TEST",
	} {
		realms, err := expandTransited(encoded, "A.EU.TEST", "B.US.TEST")
		slices.Sort(realms)
		if got := strings.Join(slices.Compact(realms), " "); got != want {
			t.Errorf("%q: got %q, %v, want %q", encoded, got, err, want)
		}
	}
}

func TestOnlyRealmsOnThePathMayBeTransited(t *testing.T) {
	conf := parsedConf(t, "[capaths]\nFAR = {\nUS.CORP = HUB1\nUS.CORP = HUB2\n}\nDIRECT.CORP = {\nUS.CORP = .\n}")
	for _, c := range []struct {
		client, list string
		allowed      bool
	}{
		{"EU.CORP", "CORP", true},
		{"A.EU.CORP", "CORP,EU.", true},
		{"A.EU.CORP", ",", true},
		{"FAR", "HUB1,HUB2", true},
		{"EU.CORP", "CORP,ASIA.", false},
		{"EU.CORP", "ORP", false},
		{"EU.CORP", "HUB1", false},
		{"FAR", "HUB1,", false}, // [capaths] replaces the hierarchy
		{"DIRECT.CORP", "CORP", false},
		{"US.CORP", "CORP", false},
		{"EU.CORP", `CORP\`, false},
		{"EU.CORP", strings.Repeat("CORP,", 300), false},
	} {
		if err := conf.checkTransited(transited(c.list), c.client, "US.CORP"); (err == nil) != c.allowed {
			t.Errorf("from %s through %.20q: %v, want allowed: %v", c.client, c.list, err, c.allowed)
		}
	}
}

func TestAServiceChecksThePathWithItsCurrentKrb5Conf(t *testing.T) {
	a, path := testAcceptor(t), write(t, t.TempDir()+"/krb5.conf", "")
	a.getenv = env("KRB5_CONFIG", path)
	sibling := issue(aesKey(1), func(p *messages.EncTicketPart) { p.CRealm, p.Transited = "EU", transited("ROOT") })
	sibling.client.Realm = "EU"
	_, err := login(a, sibling, time.Now())
	wantError(t, err, `"ROOT" is not on the path`, "[capaths]")
	write(t, path, "[capaths]\nEU = {\nR = ROOT\n}")
	if _, err := login(a, sibling, time.Now()); err != nil {
		t.Error(err)
	}
}
