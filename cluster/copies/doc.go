// Package copies brings blobs from node to node, by the verb "blob" of package peer. It
// promises that nothing gets a name but the bytes whose digest that is, whoever sent
// them; that what has come of a large file does not come again after a break; and that a
// node drops a result only when a blob holder, which is a node that keeps blobs for the
// workshop, has named it. It refuses to decide what is kept: the table names it.
//
//	depot.go            a node that keeps none: its results go to holders, its inputs come from them
//	hedge.go            trying the next holder while one is slow or silent
//	mirror.go           a holder: what the table names is copied here, also in place of what is damaged
//	offloaded.go        streaming the blobs that were moved to the backup bucket
//	serve.go lent.go    how a holder answers, and how much a machine that only runs jobs may bring
//	parts.go            the same of large files, which travel in chunks
//	carrier.go fetch.go the other end of both: asking, sending; fetching from several holders
//	lacking.go          which files another holder does not have
package copies
