/* embed.h - a file of the source tree as bytes in the program.
 *
 *     EMBED(openapi, "src/web/openapi.json");
 *
 * declares openapi[], which ends before openapi_end. The Makefile must name the file as a dependency of the object. */
#pragma once

#define EMBED(name, path)                      \
        __asm__(".pushsection .rodata\n"       \
                ".hidden " #name               \
                "\n"                           \
                ".hidden " #name               \
                "_end\n"                       \
                ".globl " #name                \
                "\n"                           \
                ".globl " #name "_end\n" #name \
                ":\n"                          \
                ".incbin \"" path "\"\n" #name \
                "_end:\n"                      \
                ".byte 0\n"                    \
                ".popsection\n");              \
        extern const char name[], name##_end[]
