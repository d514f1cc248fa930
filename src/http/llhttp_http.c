/* Compiles llhttp from source on systems that package only its sources; see configure.ac. */
#include <http.c>
