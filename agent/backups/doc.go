// Package backups keeps backups of the whole workshop: when something has moved one is made
// in each place (backups.go), restores are proven on schedule (drill.go), and a machine or a
// person's files come back (restored.go, restoring.go, restorefiles.go). It promises that what
// is wrong with a place is said, and that a restore replaces nothing that somebody has now.
//
// offload.go moves files to the bucket and streams them back. onlycopies.go and bucketnote.go protect a
// bucket that holds their only copy, and restoreoffloaded.go leaves them there during a restore.
//
// manager.go follows the Connections page: connection.go is its form, kit.go its recovery kit and
// page.go its buttons.
//
// verbs.go answers the command line; ownfiles.go is what makes a machine itself. How a backup
// lies in its place is roles/backup.
package backups
