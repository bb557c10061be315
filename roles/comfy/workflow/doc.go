// Package workflow is a prompt node by node, and the classes of node that a server has.
//
//	graph.go       nodes, inputs and links, edited in place
//	form.go        the models that a graph names, and graphs that differ in words only
//	settle.go      names of files as they are meant
//	facts.go       the prompt, seeds, size and length of a result, found by following links (trace.go)
//	usage.go       which nodes and literals contribute to a result
//	objectinfo.go  /object_info: classes and their inputs
//	dynamic.go     inputs whose names are made up as they are used
//	takes.go       what a class does with the names of files
//	merge.go       one class of several servers'
//	modelkinds.go  ComfyUI's folders of models
package workflow
