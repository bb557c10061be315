// Package reports is what nodes say of themselves every second, and what the others make of
// it. It promises that a machine which only runs jobs can say numbers, words of short lists
// and a few texts that are shown as its own, and nothing else.
//
//	report.go     what a node says                ownreport.go  what a GPU-only node may say; what is wrong there
//	reports.go    what was heard of all           worker.go     what a worker does, for people
//	find.go       which node a word means         conditions.go what is wrong, as conditions
//	templates.go  where templates run
package reports
