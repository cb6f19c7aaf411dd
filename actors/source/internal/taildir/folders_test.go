package taildir_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// writeBelow writes a file with its own name as the only line.
func (tl *tail) writeBelow(name string) {
	tl.do(os.MkdirAll(filepath.Dir(tl.path(name)), 0o755))
	tl.write(name, name+"\n")
}

// wantsInAnyOrder is wants for the lines of several files.
func (tl *tail) wantsInAnyOrder(bodies ...string) {
	tl.t.Helper()
	tl.out.WaitRecords(tl.t, len(bodies))
	if got, want := slices.Sorted(slices.Values(tl.out.Bodies())), slices.Sorted(slices.Values(bodies)); !slices.Equal(got, want) {
		tl.t.Fatalf("got %.40q, want %.40q", got, want)
	}
}

func TestTaildirFindsFilesByWildcardsInDirectories(t *testing.T) {
	const all = "x a/x a/logs/x ab/x ab/c/logs/x ab/c/d/logs/x [a]/x"
	for _, c := range []struct{ dir, option, want string }{
		{"*", "", "a/x ab/x [a]/x"},
		{"a?", "", "ab/x"},
		{"[a]*", "", "[a]/x"},
		{"*/logs", "", "a/logs/x"},
		{"**", "", all},
		{"**/logs", "", "a/logs/x ab/c/logs/x ab/c/d/logs/x"},
		{"**/c/**", "", "ab/c/logs/x ab/c/d/logs/x"},
		{"**/logs", "maxDirectoryDepth 2", "a/logs/x ab/c/logs/x"},
		{"*/c", "recursive true", "ab/c/logs/x ab/c/d/logs/x"},
	} {
		t.Run(c.dir+" "+c.option, func(t *testing.T) {
			t.Parallel()
			tl := newTail(t, c.dir+"/x.*", strings.Fields(c.option)...)
			for name := range strings.FieldsSeq(all) {
				tl.writeBelow(name)
			}
			want := strings.Fields(c.want)
			tl.start().wantsInAnyOrder(want...)
			tl.writeBelow(want[0] + "-last") // had more matched, it would come before
			tl.wantsInAnyOrder(append(want, want[0]+"-last")...)
		})
	}
}

func TestTaildirTakesAnExistingDirectoryLiterally(t *testing.T) {
	for _, dir := range []string{"a?", "a*", "**"} {
		tl := newTail(t, dir+"/x.*")
		tl.writeBelow("ab/x")
		tl.writeBelow(dir + "/x")
		tl.start().wants(dir + "/x")
		tl.writeBelow(dir + "/x-last")
		tl.wantsInAnyOrder(dir+"/x", dir+"/x-last")
	}
}

func TestTaildirFindsDirectoriesThatComeLaterAndRenamesInThem(t *testing.T) {
	tl := newTail(t, `*/**/app\.log`).start()
	tl.writeBelow("a/b/app.log")
	tl.wants("a/b/app.log")
	tl.stop()
	tl.write("a/b/app.log", "late\n")
	tl.do(os.Rename(tl.path("a/b/app.log"), tl.path("a/b/app.old")))
	tl.start().wants("late")
	tl.do(os.RemoveAll(tl.path("a")))
	tl.writeBelow("a/c/app.log")
	tl.wants("late", "a/c/app.log")
}

func TestTaildirFollowsALinkedDirectoryForOneStarButNotForTwo(t *testing.T) {
	for pattern, want := range map[string][]string{"*/x": {"linked", "d/x"}, "**/x": {"d/x"}} {
		tl, target := newTail(t, pattern), t.TempDir()
		tl.do(os.Symlink(target, tl.path("link")))
		tl.do(os.Symlink(".", tl.path("loop")))
		tl.write("link/x", "linked\n")
		tl.writeBelow("d/x")
		tl.start().wantsInAnyOrder(want...)
		tl.write("d/x", "end\n")
		tl.wantsInAnyOrder(append(want, "end")...)
	}
}
