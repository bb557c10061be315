// Package userdata is what a person's pages keep: settings and documents, workflows above
// all. It promises that the workshop's templates and what the instructor hands out stand among
// them until somebody replaces or deletes one, for themselves alone, and never in the place of
// something of theirs. It refuses more than the table can hold.
package userdata
