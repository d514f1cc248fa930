#include "shell/present/present_value.h"

#include "api/message.h"
#include "api/message_visit.h"
#include "base/json_writer.h"
#include "base/text.h"

enum { COLUMNS = 80, BYTES_ON_TERMINAL = 128 };

static struct value *decode(const Mvccpb__KeyValue *kv, int64_t revision, const struct value_options *options)
{
    return value_decode(message_bytes(kv->key), message_bytes(kv->value), revision, options);
}

/* Prints UTF-8 text as it is, and other bytes as a hex dump. Control characters may stay in the text, because
 * they are escaped later, when it is written to the terminal. */
static void print_bytes_on_terminal(struct buf *out, struct bytes bytes)
{
    if (text_is_utf8(bytes) && bytes_find_byte(bytes, 0) == NULL) {
        buf_append_bytes(out, bytes);
        buf_append_byte(out, '\n');
        return;
    }
    value_write_hex(bytes_of(bytes.data, bytes.size < BYTES_ON_TERMINAL ? bytes.size : BYTES_ON_TERMINAL),
                    COLUMNS, out);
    if (bytes.size > BYTES_ON_TERMINAL)
        buf_printf(out, "(%zu more bytes; > FILE writes them all)\n", bytes.size - BYTES_ON_TERMINAL);
}

/* Prints a decoded value. Labels and notes are # comments, so the output stays valid YAML. */
static void print_decoded(struct buf *out, const struct value *value)
{
    enum value_form form = value_form(value);
    bool names_itself = form == VALUE_ENCRYPTED || form == VALUE_MASKED ||
                        (form == VALUE_KUBERNETES && !value_is_unpacked(value));
    if (!value_is_as_stored(value) && !names_itself) {
        buf_append_string(out, "# ");
        value_write_label(value, out);
        buf_append_byte(out, '\n');
    }
    value_write(value, COLUMNS, out);
    if (value_is_masked(value)) buf_append_string(out, "# --show-secrets shows what is masked\n");
}

void present_value(struct print_target *target, const Mvccpb__KeyValue *kv)
{
    struct value *value = decode(kv, kv->mod_revision, &target->style.values);
    struct bytes stored = message_bytes(kv->value);
    if (stored.size == 0) {
        buf_append_byte(target->out, '\n');
    } else if (value_form(value) == VALUE_BINARY && !target->style.decodes &&
               value_is_plain(BYTES_EMPTY, stored)) {
        print_bytes_on_terminal(target->out, stored);
    } else if (value_form(value) <= VALUE_YAML && value_form(value) != VALUE_JSON &&
               value_is_as_stored(value)) {
        buf_append_bytes(target->out, stored);
        buf_append_byte(target->out, '\n');
    } else {
        print_decoded(target->out, value);
    }
    value_free(value);
}

void present_value_json(struct print_target *target, const char *name, const Mvccpb__KeyValue *kv)
{
    struct value *value = decode(kv, kv->mod_revision, &target->style.values);
    struct buf *out = target->out, label = {0};
    value_write_label(value, &label);

    json_open(out, name, '{');
    json_add_bytes(out, "key", message_bytes(kv->key));
    json_add_int(out, "create_revision", kv->create_revision);
    json_add_int(out, "mod_revision", kv->mod_revision);
    json_add_int(out, "version", kv->version);
    if (kv->lease != 0) json_add_int(out, "lease", kv->lease);
    json_add_text(out, "form", buf_bytes(&label));
    value_write_json(value, json_key(out, "decoded"));
    json_close(out, '}');
    buf_deinit(&label);
    value_free(value);
}

bool present_value_summary(struct buf *out, const Mvccpb__KeyValue *kv, const Mvccpb__KeyValue *before,
                           const struct value_options *options, const char *arrow)
{
    struct value *new = decode(kv, 0, options), *old = before != NULL ? decode(before, 0, options) : NULL;
    bool is_needed = !value_is_as_stored(new) || (old != NULL && !value_is_as_stored(old));
    if (is_needed) value_write_summary(old, new, arrow, out);
    value_free(old);
    value_free(new);
    return is_needed;
}

static bool masks(const struct print_target *target)
{
    return present_decodes(&target->style) && !target->style.values.shows_secrets;
}

ProtobufCBinaryData present_masked_value(const struct print_target *target, const Mvccpb__KeyValue *kv)
{
    bool hides = masks(target) && value_holds_secret(message_bytes(kv->key), message_bytes(kv->value));
    return hides ? message_binary(BYTES_LITERAL("(masked; --show-secrets shows it)")) : kv->value;
}

static void mask(void *target, ProtobufCMessage *message)
{
    Mvccpb__KeyValue *kv = (Mvccpb__KeyValue *)message;
    if (message->descriptor == &mvccpb__key_value__descriptor) kv->value = present_masked_value(target, kv);
}

const void *present_masked(const struct print_target *target, const void *message, struct arena *arena)
{
    if (!masks(target)) return message;
    struct print_target own = *target;
    ProtobufCMessage *copy = message_copy(message, arena);
    message_visit(copy, mask, &own);
    return copy;
}
