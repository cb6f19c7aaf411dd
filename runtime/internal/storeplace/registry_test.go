package storeplace

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/storedir"
)

func TestTheImageYieldsUnlessOnlyItsDirectoryIsAVolume(t *testing.T) {
	t.Chdir(t.TempDir())
	mount := func(dir, fileSystem string) Mounts {
		return Mounts(fmt.Sprintf("dev %s %s rw 0 0\n", abs(dir), fileSystem))
	}
	for name, c := range map[string]struct {
		places *Places
		mounts Mounts
		image  bool
	}{
		"both are volumes":         {placesWithData("v/data", "v/ck"), mount("image", "ext4") + mount("v", "nfs"), false},
		"only the image's is":      {placesWithData("v/data", "v/ck"), mount("image", "ext4"), true},
		"dataDirs is in memory":    {placesWithData("v/data", "v/ck"), mount("image", "ext4") + mount("v", "tmpfs"), true},
		"neither is":               {placesWithData("v/data", "v/ck"), "overlay / overlay rw 0 0\n", false},
		"no directory is named":    {placesOf(""), "", true},
		"the home is a volume too": {placesOf(""), mount("image", "ext4") + mount("home", "ext4"), false},
	} {
		if got := c.places.PrefersImage(abs("image"), c.mounts); got != c.image {
			t.Errorf("%s: the image's directory is preferred: %t", name, got)
		}
	}
}

func TestAFullRegistryForgetsOnlyMissingStores(t *testing.T) {
	t.Chdir(t.TempDir())
	r := Registry{Machine: abs("."), Keys: []string{"f"}}
	must(t, os.Mkdir("kept", 0o700), os.Mkdir("new", 0o700), r.Add(abs("kept"), false))
	for i := range pruneAbove {
		must(t, os.WriteFile(fmt.Sprint(r.inMachine(), "/", i), storedir.Pointer(abs("gone")), 0o600))
	}
	must(t, r.Add(abs("new"), false))
	left := withPrefix(r.inMachine()+"/", "")
	if got := slices.Sorted(slices.Values(r.Stores())); len(left) != 2 || !slices.Equal(got, []string{abs("kept"), abs("new")}) {
		t.Errorf("%d pointers are left, to %q", len(left), got)
	}
}
