// Package capabilities is what the workshop's ComfyUIs can do, as one ComfyUI says it to a
// page: its nodes, models and scripts. It promises that pages open and edit while no GPU
// is there, that a user's choices hold nobody else's files, and that scripts of custom
// nodes reach a page only when they were allowed. It refuses to trust what one machine
// says over what others do.
//
//	capabilities.go  the descriptions that workers gave, merged
//	objectinfo.go    /object_info, with each user's own files to choose from
//	modelfolders.go  /models
//	prints.go        which file a model's name stands for
//	packs.go         the files that custom nodes bring for pages, and who allows them
//	subgraphs.go     /global_subgraphs
//	system.go        what else a page asks of the server
package capabilities
