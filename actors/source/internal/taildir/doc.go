// Package taildir is the TAILDIR source: it follows growing files through rotation and truncation.
//
// A stream is one content of one inode, and has one checkpoint. A truncation or a reused inode begins
// a new stream. A turn is the reading of one file until its end, or until the next file's turn.
//
// The source has these parts. Each uses only those above it.
//
//	fileGroups     match.go         which paths the settings name
//	backlog        backlog.go       how much of each stream is seen, sent and acknowledged
//	finishedLogs   backlog_file.go  which rotated logs need no stream
//	positions      positions.go     where reading resumes: stored streams and Flume's position file
//	progress       progress.go      the state of the files, for the status
//	losses         loss.go          the report of lines that cannot be delivered
//	fileSet        files.go         the followed files, their descriptors, and which need a turn
//	copyFinder     copies.go        which file has the content of an ended stream; moved.go rules out look-alikes
//	rotations      unseen.go        logs that were written and rotated while nobody looked
//	backlogWriter  backlog_file.go  saving the backlog for the next start
//	textReader     text.go          from bytes to events
//	emitter        emitter.go       from events to the channel
//	recovery       recover.go       delivering the rest of a rotated stream
//	taildir        taildir.go       the loop; turn.go has one file's turn
//
// The parts above emitter send nothing, so they can run while the channel is full. Two callbacks lead
// the other way: emitter.whileBlocked and rotations.persist.
package taildir
