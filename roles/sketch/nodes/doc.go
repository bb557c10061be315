// Package nodes is the classes of nodes that sketch has, and what they do to pictures, with
// ComfyUI's results on every machine.
//
//	library.go  the classes, described       nodes.go    what they do
//	images.go   pictures, read and shown     pngtext.go  workflows inside PNGs
//	scale.go    pictures resized and cut     blend.go    pictures mixed and inverted
//	video.go    the video and audio nodes    generate.go stand-ins for models
package nodes
