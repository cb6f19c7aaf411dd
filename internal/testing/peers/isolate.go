package peers

import (
	"os"
	"regexp"
	"strings"
)

// isolated is inherited by a test's child processes, which keep what the test has set.
const isolated = "SLUICE_TEST_ISOLATED"

var storeVariable = regexp.MustCompile(`^(HADOOP_|HBASE_|AWS_|FLUME_CONF_DIR=)`)

// Isolate hides the machine's Hadoop, HBase and AWS settings from this process and its
// children, so that no test reaches a real cluster, bucket or KDC. TestMain calls it.
func Isolate() {
	if os.Getenv(isolated) != "" {
		return
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); storeVariable.MatchString(variable) {
			_ = os.Unsetenv(name) // fails only for an invalid name, as does Setenv
		}
	}
	for name, value := range map[string]string{
		isolated: "1", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		_ = os.Setenv(name, value)
	}
}
