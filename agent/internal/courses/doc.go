// Package courses lets the instructor describe and end a course, archives ended courses, and restores
// archived participants.
//
// Requests only change the course table. An Archiver, on every server with a backup target, then does
// whatever the table says is due. It keeps nothing else, so a restart or a change of leader at any
// point only repeats some work.
//
//	GET  /api/course           Info
//	POST /api/course           Changes
//	POST /api/course/defaults  course.Defaults
//	POST /api/course/end       Ending
//	POST /api/course/reopen
//	POST /api/course/restore   Restoring
package courses
