package spooldir_test

import (
	"os"
	"path/filepath"
	"testing"
)

// link makes a link to a new file outside the directory, and returns the target.
func (sp *spool) link(name, text string) string {
	target := filepath.Join(sp.t.TempDir(), "target")
	sp.do(os.WriteFile(target, []byte(text), 0o644))
	sp.do(os.Symlink(target, sp.path(name)))
	return target
}

func TestSpooldirReadsALinksTargetAndCompletesOnlyTheLink(t *testing.T) {
	for policy, left := range map[string][]string{"never": {"dangling", "dir", "link.COMPLETED", "loop"}, "immediate": {"dangling", "dir", "loop"}} {
		sp := newSpool(t, "deletePolicy", policy)
		target := sp.link("link", "linked\n")
		sp.do(os.Symlink("nothing", sp.path("dangling")))
		sp.do(os.Symlink("loop", sp.path("loop")))
		sp.do(os.Symlink(filepath.Dir(target), sp.path("dir")))
		sp.start(true)
		sp.wants("linked")
		sp.names(left...)
		if text, err := os.ReadFile(target); err != nil || string(text) != "linked\n" {
			t.Errorf("the target is now %q, %v", text, err)
		}
	}
}

func TestSpooldirFollowsALinkToAnotherUsersFileOnlyWhenTold(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can make a link that belongs to another user")
	}
	for _, how := range []string{"default", "always", "compat"} {
		sp := newSpool(t)
		if sp.env.Compat = how == "compat"; how == "always" {
			sp.settings["followSymlinks"] = how
		}
		sp.link("a", "private\n")
		sp.do(os.Lchown(sp.path("a"), 65534, 65534))
		sp.drop("b", "plain\n")
		sp.start(true)
		if how == "default" {
			sp.wants("plain")
			sp.names("a", "b.COMPLETED")
		} else {
			sp.names("a.COMPLETED", "b.COMPLETED")
		}
	}
}
