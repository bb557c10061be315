// Package media is the files that people bring and get: pictures, sound, video. It promises
// that an upload is never whole in memory, that what is refused of one leaves nothing on
// the disk, and that no file can run a script in a page. It refuses to unpack a picture
// itself: that is picture's, in a process of its own.
//
//	view.go       /view, whole or in parts, and how a graph names a file
//	thumbnail.go  small pictures, and when browsers may cache them
//	upload.go     /upload/image and /upload/mask
//	pngtext.go    the workflow in a picture, which a mask must not lose
//	myfiles.go    the page on which people remove files
//	expire.go     what goes by itself
package media
