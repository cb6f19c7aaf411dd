package s3_test

import (
	"maps"
	"os"
	"testing"
)

func TestARestoredBackupRecognizesTheObjectOfARepackedFile(t *testing.T) {
	onBothStores(t, func(t *testing.T, b bucket) {
		for _, writtenBeforeBackup := range []int{1, 5, 10} {
			r := newRig(t, b)
			maps.Copy(r.properties, map[string]string{"hdfs.fileType": "CompressedStream", "hdfs.codeC": "gzip", "hdfs.rollCount": "0"})
			r.start()
			for range writtenBeforeBackup {
				r.write("the same line")
			}
			r.mu.Lock()
			state, staging := maps.Clone(r.state), t.TempDir()
			r.mu.Unlock()
			if err := os.CopyFS(staging, os.DirFS(r.staging)); err != nil {
				t.Fatal(err)
			}
			for range 10 - writtenBeforeBackup {
				r.write("the same line")
			}
			r.close()
			r.state, r.staging = state, staging
			r.start().close()
			objects := r.objects(t, r.prefix)
			for key, content := range objects {
				if len(content) > 100 {
					t.Errorf("%s has %d bytes, want it repacked", key, len(content))
				}
			}
			if left := names(t, staging); len(objects) != 1 || len(left) > 0 {
				t.Errorf("backup after %d lines: %d objects and the staging files %q, want one object", writtenBeforeBackup, len(objects), left)
			}
		}
	})
}
