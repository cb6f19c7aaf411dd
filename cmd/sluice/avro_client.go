package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/avroclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
)

func newAvroClient() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "avro-client",
		Short: "Send lines to an agent's Avro source, like flume-ng avro-client",
		Long: `Sends each line of a file, of the files in a directory, or of standard input as one event, and
exits when the agent has acknowledged them all. It takes the flags of flume-ng avro-client.
Compressed files are decompressed; archives are refused.

With --dirname, each file is renamed to NAME.COMPLETED once it is sent. A file that is still
open for writing is left for a later run. If sending fails, the error names the first
unacknowledged line and the exit code is 1.`,
		Example: `  sluice avro-client -H collector -p 4141 -F app.log
  sluice avro-client -P collectors.properties --dirname /var/spool/app`,
		Args: cobra.NoArgs,
	}
	// -H is the host for Flume; help is --help.
	host := cmd.Flags().StringP("host", "H", "", "host of the agent")
	port := cmd.Flags().IntP("port", "p", 0, "port of the agent's Avro source")
	file := cmd.Flags().StringP("filename", "F", "", "file to send (default: standard input)")
	dir := cmd.Flags().String("dirname", "", "send every file in this directory, oldest first")
	headers := cmd.Flags().StringP("headerFile", "R", "", "properties file of headers to add to every event")
	props := cmd.Flags().StringP("rpcProps", "P", "", "properties file for Flume's client SDK, such as hosts, compression-type and ssl")
	var script flumeng.Script
	script.AddFlags(cmd)
	allowExec := cmd.Flags().Bool("allow-exec", true, "run flume-env.sh")
	dryRun := cmd.Flags().BoolP("dryrun", "d", false, "check the flags and send nothing")
	for _, f := range [][2]string{{"classpath", "C"}, {"plugins-path", ""}, {"java", "X"}} {
		cmd.Flags().StringArrayP(f[0], f[1], nil, "ignored: no JVM is started")
	}
	cmd.MarkFlagsMutuallyExclusive("filename", "dirname")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		properties, err := script.Run(cmd, *allowExec)
		if err != nil {
			return err
		}
		return avroclient.Send(cmd, avroclient.Options{
			Host: *host, Port: *port, File: *file, Dir: *dir, Headers: *headers, Props: *props, System: properties, DryRun: *dryRun,
		})
	}
	return cmd
}
