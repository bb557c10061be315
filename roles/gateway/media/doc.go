// Package media is the files that people bring and get: pictures, sound, video. It promises
// that an upload is never whole in memory, that what is refused of one leaves nothing on
// the disk, and that no file can run a script in a page. It refuses to unpack a picture
// itself: that is picture's, in a process of its own.
package media
