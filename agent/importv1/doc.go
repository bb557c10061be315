// Package importv1 imports the accounts, files, templates, settings and connections of a ComfyuME v1
// installation. It replaces nothing that the workshop has, can be repeated, and reports every file
// and key. It never turns on renting or writes to a bucket.
//
// A Bringer runs in the command that can read v1's folder, and calls the admin API. An Import runs in
// the agent, and stores the accounts and files.
package importv1
