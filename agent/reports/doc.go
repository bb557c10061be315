// Package reports is what nodes say of themselves every second, and what the others make of
// it. It promises that a machine which only runs jobs can say numbers, words of short lists
// and a few texts that are shown as its own, and nothing else.
package reports
