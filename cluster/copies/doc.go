// Package copies brings blobs from node to node, by the verb "blob" of package peer. It
// promises that nothing gets a name but the bytes whose digest that is, whoever sent
// them; that what has come of a large file does not come again after a break; and that a
// node drops a result only when a blob holder, which is a node that keeps blobs for the
// workshop, has named it. It refuses to decide what is kept: the table names it.
package copies
