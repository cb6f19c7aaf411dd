package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/avroclient"
)

func newAvroClient() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "avro-client",
		Short: "Send each line of a file as an event to the avro source of an agent",
		Long: `Avro-client takes the command line of flume-ng avro-client. It sends the lines of a file, of the
files of a directory, or of standard input, and ends when all of them are stored there. A file of
a directory that has been sent gets the suffix .COMPLETED. When an agent cannot take a line, it
says which, and ends with exit code 1.`,
		Example: `  sluice avro-client -H collector -p 4141 -F app.log
  sluice avro-client -P collectors.properties --dirname /var/spool/app`,
		Args: cobra.NoArgs,
	}
	// -H is the host for Flume; help is --help.
	host := cmd.Flags().StringP("host", "H", "", "host of the agent")
	port := cmd.Flags().IntP("port", "p", 0, "port of its source")
	file := cmd.Flags().StringP("filename", "F", "", "the file to send; standard input where neither it nor --dirname is given")
	dir := cmd.Flags().String("dirname", "", "the directory whose files to send")
	headers := cmd.Flags().StringP("headerFile", "R", "", "file of properties that every event gets as headers")
	props := cmd.Flags().StringP("rpcProps", "P", "", "file of properties of Flume's client SDK, such as hosts, compression-type and ssl")
	cmd.MarkFlagsMutuallyExclusive("filename", "dirname")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return avroclient.Send(cmd, *host, *port, *file, *dir, *headers, *props)
	}
	return cmd
}
