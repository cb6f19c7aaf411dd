package kerberos

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/load/freeport"
)

// The tests here give the same krb5.conf to a Client and to MIT's kinit and kvno.

const noDNS = "[libdefaults]\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\nqualify_shortname = \"\"\n"

func realmConf(realm, relations string) string {
	return fmt.Sprintf("[realms]\n%s = {\n%s\n}\n", realm, relations)
}

// tool runs one of MIT's programs with another krb5.conf than the KDC's.
func (k realKDC) tool(conf, program string, args ...string) error {
	script := strings.ReplaceAll(string(must(os.ReadFile(filepath.Join(k.Values["bin"], program)))), k.Values["krb5conf"], conf)
	if out, err := exec.Command("bash", append([]string{"-c", script, program}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// compare wants both clients to get a ticket for hdfs/host exactly if ok.
func (k realKDC) compare(t *testing.T, ok bool, confText, principal, keytab, host string) {
	t.Helper()
	conf, cache := write(t, t.TempDir()+"/krb5.conf", noDNS+confText), t.TempDir()+"/cache"
	theirs := k.tool(conf, "kinit", "-c", cache, "-kt", keytab, principal)
	if theirs == nil {
		theirs = k.tool(conf, "kvno", "-c", cache, "-S", "hdfs", host)
	}
	_, ours := newClient(t, principal, keytab, "KRB5_CONFIG", conf).serviceTicket(t.Context(), Principal{Name: "hdfs", Instance: host})
	if (theirs == nil) != ok || (ours == nil) != ok {
		t.Errorf("%s for hdfs/%s with\n%swant success: %v\nMIT: %v\nsluice: %v", principal, host, confText, ok, theirs, ours)
	}
}

func (k realKDC) appendTo(t *testing.T, file, text string) {
	path := filepath.Join(k.Dir, file)
	write(t, path, string(must(os.ReadFile(path)))+text)
}

func TestListsOfKDCsWorkAsForKinit(t *testing.T) {
	k := startKDC(t)
	silent, dead := must(net.ListenPacket("udp", "127.0.0.1:0")), must(freeport.Addr())
	defer func() { _ = silent.Close() }()
	_, port, _ := net.SplitHostPort(k.Values["address"])
	fill := strings.NewReplacer("LIVE", k.Values["address"], "PORT", port, "SILENT", silent.LocalAddr().String(), "DEAD", dead)
	for relations, ok := range map[string]bool{
		"kdc = localhost:PORT":                       true,
		"kdc = [127.0.0.1]:PORT":                     true,
		"kdc = DEAD\nkdc = SILENT\nkdc = LIVE":       true,
		"kdc = DEAD\n}\nSLUICE.TEST = {\nkdc = LIVE": true,
		"kdc = DEAD\nmaster_kdc = LIVE":              false,
	} {
		for _, protocol := range []string{"", "udp_preference_limit = 1\n"} {
			k.compare(t, ok, protocol+realmConf("SLUICE.TEST", fill.Replace(relations)), "flume@SLUICE.TEST", k.Keytab("flume"), "localhost")
		}
	}
}

func TestRotatedKeysWorkAsForKinit(t *testing.T) {
	k, replica := startKDC(t), startKDC(t)
	for _, file := range []string{"/SLUICE.TEST.db", "/SLUICE.TEST.stash"} {
		write(t, replica.Dir+file, string(must(os.ReadFile(k.Dir+file))))
	}
	replica.restart(t)
	stale := write(t, t.TempDir()+"/stale", string(must(os.ReadFile(k.Keytab("flume")))))
	k.KAdmin(t, "ktadd", "-k", k.Keytab("flume"), "flume") // now it has two versions
	// kinit tells a replica from the primary only by its host name.
	primary, behind := "kdc = "+k.Values["address"], "kdc = "+strings.Replace(replica.Values["address"], "127.0.0.1", "localhost", 1)
	for relations, ok := range map[string]bool{primary: true, behind: false, behind + "\nprimary_" + primary: true, behind + "\nmaster_" + primary: true} {
		k.compare(t, ok, realmConf("SLUICE.TEST", relations), "flume@SLUICE.TEST", k.Keytab("flume"), "localhost")
	}

	twoNames := realmConf("SLUICE.TEST", primary+"\nprimary_"+strings.Replace(primary, "127.0.0.1", "localhost", 1))
	_, err := newClient(t, "flume@SLUICE.TEST", stale, "KRB5_CONFIG", write(t, t.TempDir()+"/krb5.conf", twoNames)).Login(t.Context())
	wantError(t, err, "key is wrong")
	if n := k.logged(t, "PREAUTH_FAILED"); n != 1 {
		t.Errorf("the primary saw the stale key %d times, want 1", n)
	}

	// The KDC has the new key in two types. The keytab has it in one, and the old key in both.
	k.KAdmin(t, "cpw", "-pw", "test-only", "flume")
	ktutil := exec.Command(filepath.Join(k.Values["bin"], "ktutil"))
	ktutil.Stdin = strings.NewReader("addent -password -p flume -k 3 -e aes128-cts\ntest-only\nwkt " + stale + "\n")
	must(ktutil.Output())
	k.compare(t, true, realmConf("SLUICE.TEST", primary), "flume@SLUICE.TEST", stale, "localhost")
}

func (k realKDC) restart(t *testing.T) {
	t.Helper()
	k.Kill(t, "kdc")
	k.Restart(t, "kdc")
	for range 300 {
		if conn, err := net.Dial("tcp", k.Values["address"]); err == nil {
			_ = conn.Close()
			return
		}
		<-time.After(100 * time.Millisecond)
	}
	t.Fatal("the KDC has not restarted")
}

func TestRealmsAreCrossedAsByKvno(t *testing.T) {
	k := startKDC(t)
	at := "kdc = " + k.Values["address"]
	realms := realmConf("SLUICE.TEST", at) + realmConf("OTHER.TEST", at)
	for _, realm := range []string{"EU.OTHER.TEST", "FAR.TEST"} { // each is trusted only by OTHER.TEST
		realms += realmConf(realm, at)
		k.appendTo(t, "kdc.conf", realmConf(realm, fmt.Sprintf("database_name = %s/%s.db\nkey_stash_file = %[1]s/%[2]s.stash", k.Dir, realm)))
		k.appendTo(t, "kdc.cmd", " -r "+realm)
		must(0, k.tool(k.Values["krb5conf"], "kdb5_util", "-r", realm, "create", "-s", "-P", "test-only"))
		for _, side := range []string{realm, "OTHER.TEST"} {
			k.KAdmin(t, "-r", side, "addprinc", "-pw", "test-only", "krbtgt/OTHER.TEST@"+realm)
		}
		k.KAdmin(t, "-r", realm, "addprinc", "-randkey", "visitor@"+realm)
		k.KAdmin(t, "-r", realm, "ktadd", "-k", k.Keytab("visitor"), "visitor@"+realm)
	}
	for _, host := range []string{"a.referred.test", "a.sluice.test", "a.mapped.test"} {
		k.KAdmin(t, "addprinc", "-randkey", "hdfs/"+host)
	}
	k.appendTo(t, "kdc.conf", realmConf("SLUICE.TEST", "reject_bad_transit = false"))
	k.appendTo(t, "krb5.conf", "[domain_realm]\n.referred.test = SLUICE.TEST\n")
	k.restart(t)

	const mapped = "[domain_realm]\n.mapped.test = SLUICE.TEST\n"
	for _, c := range []struct {
		realm, host, conf string
		ok                bool
	}{
		{"OTHER.TEST", "a.referred.test", "", true},
		{"OTHER.TEST", "a.sluice.test", "", true}, // the domain is taken for the realm
		{"OTHER.TEST", "a.mapped.test", "", false},
		{"OTHER.TEST", "a.mapped.test", mapped + "[libdefaults]\ncanonicalize = true\n", true},
		{"OTHER.TEST", "a.mapped.test", mapped + "[capaths]\nOTHER.TEST = {\nSLUICE.TEST = FAR.TEST\n}\n", true}, // a direct trust comes first
		{"EU.OTHER.TEST", "a.mapped.test", mapped, true},
		{"FAR.TEST", "a.mapped.test", mapped, false},
		{"FAR.TEST", "a.mapped.test", mapped + "[capaths]\nFAR.TEST = {\nSLUICE.TEST = OTHER.TEST\n}\n", true},
	} {
		k.compare(t, c.ok, realms+c.conf, "visitor@"+c.realm, k.Keytab("visitor"), c.host)
	}
}

func TestARenewalOutlivesItsClientAndServesMITsTools(t *testing.T) {
	k := startKDC(t)
	cache, conf := t.TempDir()+"/cache", k.Values["krb5conf"]
	k.KInit(t, "-c", cache, "-f", "-l", "10s", "-r", "1h", "-kt", k.Keytab("flume"), "flume")
	original := must(readCache(cache))
	first := k.client(t, "", "", "KRB5CCNAME", cache)
	mustGetTicket(t, first)
	until(original.end.Add(time.Second))
	first.Close()

	mustGetTicket(t, k.client(t, "", "", "KRB5CCNAME", cache))
	if renewed := must(readCache(cache)); renewed.flags[0] != original.flags[0] {
		t.Errorf("the flags were %x, and are %x", original.flags, renewed.flags)
	}
	if err := k.tool(conf, "kvno", "-c", cache, hdfsService.String()); err != nil {
		t.Error(err)
	}
	k.KInit(t, "-c", cache, "-R")
}

func TestRenewalsNeverUndoAConcurrentKinit(t *testing.T) {
	k := startKDC(t)
	cache := t.TempDir() + "/cache"
	for range 20 {
		k.KInit(t, "-c", cache, "-kt", k.Keytab("flume"), "flume")
		renewed, kinit := must(readCache(cache)), make(chan error, 1)
		go func() { kinit <- k.tool(k.Values["krb5conf"], "kinit", "-c", cache, "-kt", k.Keytab("short"), "short") }()
		for len(kinit) == 0 {
			renewed.end = renewed.end.Add(time.Second)
			must(0, storeRenewal(cache, renewed))
		}
		if err, owner := <-kinit, must(readCache(cache)).client; err != nil || owner.Name != "short" {
			t.Fatalf("after kinit short (%v) the cache belongs to %s", err, owner)
		}
	}
}
