package snapshot

import (
	"slices"

	"github.com/apache/iceberg-go"
)

// Limits of merging the manifests of one kind.
const (
	maxUnmerged      = 16      // small manifests
	tierFactor       = 8       // so many manifests of a tier make one of the next
	maxMergeInputs   = 100     // in one commit, since each is a request
	maxManifestBytes = 8 << 20 // a manifest is small up to half of this
)

func liveFiles(m iceberg.ManifestFile) int {
	return int(m.AddedDataFiles()) + int(m.ExistingDataFiles())
}

// chooseMerge returns none, or several manifests with about as many files each. So an entry is copied
// once for each tier, and the cost of a commit hardly grows with the table. Bytes would be a poor
// measure: a small manifest is mostly its header.
func chooseMerge(manifests []iceberg.ManifestFile) []iceberg.ManifestFile {
	var tiers [12][]iceberg.ManifestFile // tierFactor^12 is above any count
	small := 0
	for _, m := range manifests {
		if m.Length() > maxManifestBytes/2 {
			continue
		}
		tier := 0
		for n := liveFiles(m); n >= tierFactor; n /= tierFactor {
			tier++
		}
		tiers[tier] = append(tiers[tier], m)
		small++
	}
	i := slices.IndexFunc(tiers[:], func(tier []iceberg.ManifestFile) bool { return len(tier) >= tierFactor })
	if small <= maxUnmerged || i < 0 {
		return nil
	}
	return pack(tiers[i][:min(len(tiers[i]), maxMergeInputs)])[0]
}

// pack splits manifests into runs of at most maxManifestBytes, or of one manifest.
func pack(manifests []iceberg.ManifestFile) [][]iceberg.ManifestFile {
	var runs [][]iceberg.ManifestFile
	var size int64
	for _, m := range manifests {
		if len(runs) == 0 || size+m.Length() > maxManifestBytes {
			runs = append(runs, nil)
			size = 0
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], m)
		size += m.Length()
	}
	return runs
}
