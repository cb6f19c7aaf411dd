package connectors

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const codecSinkConf = `a.channels.NAME.type = file
a.sinks.NAME.type = hdfs
a.sinks.NAME.channel = NAME
a.sinks.NAME.hdfs.path = file://DIR/NAME
a.sinks.NAME.hdfs.fileType = TYPE
a.sinks.NAME.hdfs.codeC = CODEC
a.sinks.NAME.hdfs.rollCount = 0
a.sinks.NAME.hdfs.rollSize = 0
a.sinks.NAME.hdfs.rollInterval = 0
`

const codecSourceConf = `a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = static
a.sources.r.interceptors.i.key = timestamp
a.sources.r.interceptors.i.value = 1700000000000
`

func TestHadoopReadsEveryCodecInBothFileTypesAfterKills(t *testing.T) {
	tier.Full(t)
	classpath := peers.Home(t, "hdfs") + "/jars/*:" + peers.Home(t, "hadoop-codecs") + "/jars/*"
	dir, rnd := harness.WorkDir(t), harness.Choices(t, 0)
	conf := codecSourceConf
	var sinks, outputs []string
	for _, codec := range []string{"gzip", "deflate", "default", "snappy", "lz4", "zstd", "bzip2", "lzo", "lzop"} {
		for _, typ := range []string{"CompressedStream", "SequenceFile"} {
			conf += strings.NewReplacer("NAME", codec+typ, "TYPE", typ, "CODEC", codec).Replace(codecSinkConf)
			sinks, outputs = append(sinks, codec+typ), append(outputs, filepath.Join(dir, codec+typ))
		}
	}
	var lines [][]byte
	for i := range 45_000 {
		lines = append(lines, fmt.Appendf(nil, "%06d GET /items/%x?session=%x 200 Mozilla/5.0 (X11; Linux x86_64)\n", i, rnd.IntN(5000), rnd.Uint32()))
	}
	for _, i := range []int{100, 40_000} { // longer than a block, and hardly compressible
		lines[i] = lines[i][:7]
		for range 300_000 {
			lines[i] = append(lines[i], byte('!'+rnd.IntN(94)))
		}
		lines[i] = append(lines[i], '\n')
	}
	tailWithKills(t, dir, conf, sinks, lines, 3)

	hadoopCat(t, classpath, outputs)
	for _, output := range outputs {
		text, err := os.ReadFile(output + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		mustHaveNoRowFiles(t, output)
		mustHoldEachOnce(t, "Hadoop, "+filepath.Base(output), text, lines)
		t.Logf("%s: %.1f to 1", filepath.Base(output), float64(len(text))/float64(harness.BytesIn(output)))
	}
	for _, program := range []string{"gzip", "bzip2", "lzop"} {
		t.Run(program, func(t *testing.T) {
			if _, err := exec.LookPath(program); err != nil {
				t.Skipf("skipped: %v", err)
			}
			files, _ := filepath.Glob(filepath.Join(dir, program+"CompressedStream", "FlumeData.*"))
			files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, ".tmp") })
			text, err := exec.Command(program, append([]string{"-dc"}, files...)...).Output()
			if err != nil {
				t.Fatal(err)
			}
			mustHoldEachOnce(t, program, text, lines)
		})
	}
}
