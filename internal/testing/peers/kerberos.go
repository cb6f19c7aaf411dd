package peers

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// The methods here are for the peers that include a KDC: kdc, hdfs-secure and hbase-secure.

// Keytab is the path of a keytab that kdc.sh has made, or a place for a new one.
func (p *Peer) Keytab(name string) string { return filepath.Join(p.Values["keytabs"], name+".keytab") }

// KAdmin runs a command of kadmin.local.
func (p *Peer) KAdmin(t testing.TB, args ...string) {
	t.Helper()
	p.kerberosTool(t, "kadmin.local", args)
}

// KInit runs kinit. Name a ticket cache with -c.
func (p *Peer) KInit(t testing.TB, args ...string) {
	t.Helper()
	p.kerberosTool(t, "kinit", args)
}

func (p *Peer) kerberosTool(t testing.TB, program string, args []string) {
	t.Helper()
	if out, err := exec.Command(filepath.Join(p.Values["bin"], program), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}
