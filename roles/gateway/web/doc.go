// Package web is one request at the gateway and the ways to answer it, for all rooms
// that have routes. It promises that an answer says of itself what a browser may do
// with it, that a failure carries an id that finds it in the log, and that what
// people hold in memory is bounded for each of them. It refuses to know any route.
package web
