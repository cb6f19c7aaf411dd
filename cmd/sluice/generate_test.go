package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// What the unit takes from the service must not be what a node needs, and all of
// it must be spelled as systemd knows it.
func TestTheSystemdUnitIsOneThatSystemdTakesAndKeepsClosed(t *testing.T) {
	for _, line := range []string{
		"Type=notify", "RestartPreventExitStatus=2 78", "UMask=0077", "LimitNOFILE=1048576", "CapabilityBoundingSet=", "NoNewPrivileges=yes",
		"ProtectSystem=strict", "ReadWritePaths=/var/lib/sluice", "PrivateTmp=yes", "PrivateDevices=yes", "MemoryDenyWriteExecute=yes",
		"RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK", "SystemCallFilter=@system-service", "SystemCallFilter=mincore",
	} {
		if !strings.Contains(systemdUnit, "\n"+line+"\n") {
			t.Errorf("the unit has no line %q", line)
		}
	}
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("no systemd-analyze here to judge the unit")
	}
	path := filepath.Join(t.TempDir(), "sluice.service")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, path, strings.ReplaceAll(systemdUnit, "/usr/local/bin/sluice", self))
	out, err := exec.Command("systemd-analyze", "verify", path).CombinedOutput()
	if err != nil || strings.Contains(string(out), path) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	out, err = exec.Command("systemd-analyze", "security", "--offline=true", path).CombinedOutput()
	if err != nil && strings.Contains(string(out), "unrecognized option") {
		t.Skip("this systemd-analyze cannot judge a file")
	}
	found := regexp.MustCompile(`Overall exposure level for \S+: ([0-9.]+)`).FindStringSubmatch(string(out))
	if found == nil {
		t.Fatalf("systemd-analyze security: %v\n%s", err, out)
	}
	if level, err := strconv.ParseFloat(found[1], 64); err != nil || level > 2.0 {
		t.Errorf("exposure %s, want 2.0 at most\n%s", found[1], out)
	}
}
