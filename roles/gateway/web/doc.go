// Package web is one request at the gateway and the ways to answer it, for all rooms
// that have routes. It promises that an answer says of itself what a browser may do
// with it, that a failure carries an id that finds it in the log, and that what
// people hold in memory is bounded for each of them. It refuses to know any route.
//
//	call.go      a request of somebody who is signed in: whose it is, its path, its body
//	answer.go    JSON, texts, failures in ComfyUI's own shape
//	compress.go  answers that are worth compressing
//	revalidate.go  answers that browsers keep and check by ETag
//	headers.go   what browsers may do, cookies, where a request comes from
//	memory.go    how many bytes requests and answers hold
//	media.go     what a file is by its name
//	part.go      the bytes that were asked for, of many
//	pages.go     the small pages of our own
package web
