// Package upkeep looks after the files of a blob holder, which is a node that keeps blobs
// for the workshop. It promises that every file is read again within a week, and that
// nothing goes which the table names. It refuses to delete without a leader's word on
// what that is.
//
//	sweep.go   what nothing names is deleted, in two steps a day apart
//	purge.go   deleted files go within a minute when the disk is short
//	scrub.go   every file is read again; copies.Mirror replaces what is found damaged
package upkeep
