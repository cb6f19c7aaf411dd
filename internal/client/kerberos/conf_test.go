package kerberos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func env(pairs ...string) func(string) string {
	return func(name string) string {
		if i := slices.Index(pairs, name); i >= 0 {
			return pairs[i+1]
		}
		return ""
	}
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got the error %v, want one with %q", err, part)
		}
	}
}

// enterpriseConf has what the files of RHEL, FreeIPA, Debian and Active Directory clients have.
const enterpriseConf = `Managed by configuration management
includedir DIR/krb5.conf.d/
includedir DIR/absent/
[logging]
 default = FILE:/var/log/krb5libs.log
[libdefaults]
 default_realm = CORP.EXAMPLE # production
 dns_lookup_kdc = no
 dns_canonicalize_hostname = fallback
 ticket_lifetime = 1d 2h
 default_ccache_name = KEYRING:persistent:%{uid}
 default_tgs_enctypes = rc4-hmac, aes128-cts camellia256-cts-cmac
 v4_name_convert = {
  host = {
   rcmd = host
  }
 }
[realms]
 CORP.EXAMPLE = {
  kdc = kdc1.corp.example
  kdc = kdc2.corp.example:750 [::1]
  kdc = tcp/kdc3.corp.example
  kdc = https://proxy.corp.example/KdcProxy
  auth_to_local = RULE:[2:$1@$0](.*@CORP.EXAMPLE)s/@.*//
  auth_to_local_names = {
   nn = hdfs
  }
 }*
 DATA.EXAMPLE =
 {
  kdc = "kdc.data.example"
 }
[domain_realm]
 .data.example = DATA.EXAMPLE
 odd.data.example = CORP.EXAMPLE
[capaths]
 CORP.EXAMPLE = {
  DATA.EXAMPLE = HUB.EXAMPLE
  HUB.EXAMPLE = .
 }
`

func TestKrb5ConfOfAnEnterpriseIsUnderstood(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/krb5.conf.d/crypto-policies", "[libdefaults]\r\npermitted_enctypes = DEFAULT -rc4 -des3 -aes128-cts\r\n")
	write(t, dir+"/krb5.conf.d/old.conf.rpmsave", "[libdefaults]\ndefault_realm = OLD\n")
	conf, err := loadKrb5Conf(env("KRB5_CONFIG", write(t, dir+"/krb5.conf", strings.ReplaceAll(enterpriseConf, "DIR", dir))))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{
		{conf.defaultRealm(), "CORP.EXAMPLE"},
		{conf.duration("ticket_lifetime", 0).String(), "26h0m0s"},
		{conf.first("realms", "DATA.EXAMPLE", "kdc"), "kdc.data.example"},
		{conf.realmOfHost("NN1.rack.data.example."), "DATA.EXAMPLE"},
		{conf.realmOfHost("odd.data.example"), "CORP.EXAMPLE"},
		{conf.realmOfHost("elsewhere.example"), ""},
		{strings.Join(conf.realmPath("CORP.EXAMPLE", "DATA.EXAMPLE"), " "), "CORP.EXAMPLE HUB.EXAMPLE DATA.EXAMPLE"},
		{strings.Join(conf.realmPath("CORP.EXAMPLE", "HUB.EXAMPLE"), " "), "CORP.EXAMPLE HUB.EXAMPLE"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
	for name, want := range map[string][]int32{"default_tkt_enctypes": {18, 20, 19}, "default_tgs_enctypes": {23, 17}} {
		if got, err := conf.enctypes(name); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, want)
		}
	}
	hosts, err := conf.kdcs(t.Context(), "CORP.EXAMPLE")
	got := conf.endpoints(hosts, defaultUDPLimit+1)
	if want := []endpoint{
		{"tcp", "kdc1.corp.example:88"}, {"tcp", "kdc2.corp.example:750"}, {"tcp", "[::1]:88"}, {"tcp", "kdc3.corp.example:88"},
		{"https", "https://proxy.corp.example/KdcProxy"},
		{"udp", "kdc1.corp.example:88"}, {"udp", "kdc2.corp.example:750"}, {"udp", "[::1]:88"},
	}; !slices.Equal(got, want) {
		t.Errorf("got the KDCs %v, %v, want %v", got, err, want)
	}
	_, err = conf.kdcs(t.Context(), "corp.example")
	wantError(t, err, `no KDC is known for realm "corp.example"`)
	if path, err := cachePath(env(), conf); !strings.HasPrefix(path, "/tmp/krb5cc_") {
		t.Errorf("with a keyring as the default the cache is %q, %v, want Java's default", path, err)
	}
	_, err = cachePath(env("KRB5CCNAME", "KCM:"), conf)
	wantError(t, err, "KRB5CCNAME=FILE:")
}

func TestKrb5ConfIsFoundAsJavaAndMITFindIt(t *testing.T) {
	dir := t.TempDir()
	file := func(path, realm string) string {
		return write(t, filepath.Join(dir, path), "[libdefaults]\ndefault_realm = "+realm)
	}
	property, mit, second := file("a", "PROPERTY"), file("b", "MIT"), file("c", "SECOND")
	file("jdk/conf/security/krb5.conf", "JDK")
	for want, getenv := range map[string]func(string) string{
		"PROPERTY": env("JAVA_OPTS", "-Xmx1g -Djava.security.krb5.conf="+property, "KRB5_CONFIG", mit),
		"MIT":      env("KRB5_CONFIG", dir+"/absent:"+mit+":"+second, "JAVA_HOME", dir+"/jdk"),
		"JDK":      env("JAVA_HOME", dir+"/jdk"),
		"GIVEN":    env("JAVA_TOOL_OPTIONS", "-Djava.security.krb5.realm=GIVEN -Djava.security.krb5.kdc=k", "KRB5_CONFIG", dir+"/absent"),
	} {
		if conf, err := loadKrb5Conf(getenv); err != nil || conf.defaultRealm() != want {
			t.Errorf("got the realm %q, %v, want %s", conf.defaultRealm(), err, want)
		}
	}
}

func TestABadKrb5ConfIsReportedWithItsPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "krb5.conf")
	_, err := loadKrb5Conf(env("KRB5_CONFIG", path))
	wantError(t, err, "no krb5.conf at "+path)
	for text, want := range map[string]string{
		"[libdefaults\n":          "krb5.conf:1: the section name lacks its ]",
		"[realms]\n\n}\n":         "krb5.conf:3: } without {",
		"[realms]\nkdc host\n":    "krb5.conf:2: want name = value",
		"include " + path:         "nested more than 8 deep",
		"include " + path + ".no": "krb5.conf:1: open ",
	} {
		_, err := loadKrb5Conf(env("KRB5_CONFIG", write(t, path, text)))
		wantError(t, err, want)
	}
}

func TestDurationsHaveMITsForms(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"36000": 10 * time.Hour, "10h": 10 * time.Hour, "7d": 168 * time.Hour, "1:30": 90 * time.Minute,
		"1:30:15": 90*time.Minute + 15*time.Second, "1h 30m": 90 * time.Minute, "soon": time.Second, "": time.Second,
	} {
		conf := krb5Conf{profile: profile{profileKey("libdefaults", "d"): {text}}}
		if got := conf.duration("d", time.Second); got != want {
			t.Errorf("%q is %v, want %v", text, got, want)
		}
	}
}

func TestPrincipals(t *testing.T) {
	if p, err := ParsePrincipal("flume/_HOST@R"); err != nil || p.OnHost("Web1.Example.").String() != "flume/web1.example@R" {
		t.Errorf("got %v, %v", p, err)
	}
	for _, bad := range []string{"@R", "a/@R", "a@", "a@R@S", "a\n@R"} {
		_, err := New(Config{Principal: bad})
		wantError(t, err, "is not a Kerberos principal")
	}
	_, err := New(Config{Keytab: "k"})
	wantError(t, err, "needs a principal")
}

func FuzzFilesAndTokens(f *testing.F) {
	f.Add([]byte(enterpriseConf))
	f.Add([]byte(cacheWith(4, cachedTicket(10, 20))))
	f.Add([]byte(`,B,A.,, /C,/D\,`))
	f.Add([]byte("\x05\x04\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff"))
	f.Add([]byte("\x05\x04\x03\xff\x00\x00\x00\x1c\x00\x00\x00\x00\x00\x00\x00\x00short"))
	f.Add(der(gssTokenTag, []byte(krb5OID+tokenAPRep)))
	f.Fuzz(func(t *testing.T, b []byte) {
		_ = profile{}.parse("krb5.conf", string(b), func(string, string) error { return nil })
		_, _ = parseCache(b)
		_, _ = expandTransited(string(b), "A.B", "/C/D")
		w := testWrapper(t)
		if _, err := w.unwrap(b, false); err == nil {
			t.Error("a token made without the key was accepted")
		}
		if _, err := (&initiator{sessionKey: w.key}).finish(b); err == nil {
			t.Error("a reply made without the key was accepted")
		}
	})
}
