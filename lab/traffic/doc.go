// Package traffic describes loads as short texts, and makes their commands. The gate in lab/instructions and
// `redoubt bench apps` use it, each with sizes of its own.
//
// In a text, "|" separates words and "&&" separates commands. These names in braces are replaced:
//
//	{i}     the number of the key or request, with seven digits
//	{r}     a random number below Keys, with seven digits
//	{n}     a random number from 1 to Keys
//	{n2}    a random number with two digits
//	{half}  0 or 1, the same for all items of a command that fills
//	{id}    an id of a stream that grows with {i}
//	{v}     a value of ValueBytes
//	{400}   a value of 400 bytes
//
// Other braces stay, so a word can be JSON or Lua.
package traffic
