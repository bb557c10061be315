// Package survey asks one ComfyUI for all that it can do.
//
//	survey.go    its nodes, its lists of models, how it is
//	mirror.go    what pages load of custom nodes and models
//	web.go       the web folders of node packs, and the static files they import
//	kinds.go     what kind of model each is, for krita
//	register.go  what was found, kept and entered
//	sentence.go  why ComfyUI cannot be had, for people
package survey
